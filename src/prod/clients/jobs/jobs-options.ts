// Public types. They must not depend on the types of Node.js, or on those of BullMQ.
import type { LogClientOptions } from "../common/client-options.ts";

/** The module `bullmq`, as `import * as bullmq from "bullmq"` yields it. */
export interface BullMqModule {
  setDefaultBackendFactory(factory: never): unknown;
}

/** The options of `openJobs` for a node that runs in this process. */
export interface EmbeddedJobsOptions<Module extends BullMqModule = BullMqModule> {
  readonly bullmq: Module;
  /** Where the node stores its jobs. It is created if necessary, and only one process can have it open. */
  readonly directory: string;
  /** The address at which other processes and nodes reach the node, such as `127.0.0.1:40911`. By default it has no port. */
  readonly listen?: string | undefined;
  /** Further keys of a log node's configuration, such as `{ httpPort: 9100 }`. See docs/reference/configuration.md. */
  readonly settings?: { readonly [key: string]: string | number | boolean } | undefined;
  /** For how long a call of a `Queue` waits while the node does not respond; by default 10,000. */
  readonly timeoutMs?: number | undefined;
}

/** The options of `openJobs` for `quorumlog serve all`, or for nodes that run `quorumlog serve log --program jobs`. */
export interface RemoteJobsOptions<Module extends BullMqModule = BullMqModule>
  extends Omit<LogClientOptions, "sessions"> {
  readonly bullmq: Module;
}

/** What `openJobs` returns. */
export interface Jobs<Module extends BullMqModule = BullMqModule> {
  /** Pass it to `setDefaultBackendFactory`, or to BullMQ's `withBackend` for single queues. */
  readonly backend: NonNullable<Parameters<Module["setDefaultBackendFactory"]>[0]>;
  /**
   * Changes the number of records beyond which adds are refused, for all nodes and queues. A record is a job, a line of
   * its log, a dependency, a scheduler, a deduplication id or a queue. By default 2,000,000.
   */
  setRecordsMax(recordsMax: number): Promise<void>;
  /** Waits for the calls in progress, closes the connections, and stops an embedded node. Close the workers first. */
  close(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}
