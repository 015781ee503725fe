// Public types. They must not depend on the types of Node.js.
import type { CallOptions, TlsOptions } from "../common/client-options.ts";

/** The options of the `QueueClient` constructor. */
export interface QueueClientOptions {
  /** `HOST:PORT` of each name server, separated by `;`. By default that of `quorumlog dev brokers`. */
  readonly nameServers?: string | undefined;
  /** The default timeout of calls; by default 10,000. */
  readonly timeoutMs?: number;
  /** Encrypts connections and authenticates this client. Without it, all traffic is plaintext. */
  readonly tls?: TlsOptions;
  /** The account with which requests are signed, for brokers with `aclEnable`. Set both keys, or neither. */
  readonly accessKey?: string | undefined;
  readonly secretKey?: string | undefined;
}

/** The options of `QueueClient.create`. */
export interface CreateTopicOptions extends CallOptions {
  /** The queues in each broker group, from 1 to 1,024; by default 8. It does not limit how many jobs or keys run at once. */
  readonly queues?: number;
  /** The `brokerClusterName`, if the name servers know several. */
  readonly cluster?: string;
}

/** The properties of a new job, beside its data. */
export interface JobOptions {
  /** Jobs with the same key are run one at a time, in the order of their sends. */
  readonly key?: string | undefined;
  /** The job becomes available this long after it is stored; at most 3 days. */
  readonly delayMs?: number | undefined;
  readonly headers?: { readonly [name: string]: string } | undefined;
}

/** The options of `QueueClient.send`. */
export interface SendOptions extends JobOptions, CallOptions {}

/** An item of `QueueClient.sendAll`. */
export interface NewJob extends JobOptions {
  readonly data: Uint8Array | string;
}

/** A job that a majority of its broker group has synced. */
export interface SentJob {
  readonly id: string;
}

/** A job that the brokers hold. */
export interface StoredJob {
  /** As `send` returned it. It stays the same in retries, dead letters and replays. */
  readonly id: string;
  /** The topic that it was sent to, also for a dead letter. */
  readonly topic: string;
  readonly data: Uint8Array;
  /** `data`, decoded as UTF-8. */
  readonly text: string;
  readonly key: string | undefined;
  readonly headers: { readonly [name: string]: string };
}

/** A job as a handler receives it. */
export interface Job extends StoredJob {
  /** Starts at 1. A delivery that no handler finished counts too. */
  readonly attempt: number;
  /** An `AbortSignal` that is aborted when the lease is lost, so that another worker may run the job. */
  readonly signal: NonNullable<CallOptions["signal"]>;
}

/** The options of `QueueClient.work`. */
export interface WorkOptions {
  /** The consumer group. Its workers share the jobs, and each group receives all jobs. */
  readonly group: string;
  /** How many handlers run at once, up to 10,000; by default 1. */
  readonly concurrency?: number;
  /** A job that fails at this attempt becomes a dead letter. From 1 to 10,000; by default 10. */
  readonly attempts?: number;
  /**
   * The wait after a failed attempt, at most 12 hours. By default it doubles from 1 s to 10 minutes, and is shortened at
   * random by up to a quarter.
   */
  readonly backoffMs?: number | ((attempt: number, error: unknown) => number);
  /** How soon the jobs of a worker that has died are redelivered. From 1,000 to 12 hours; by default 30,000. */
  readonly leaseMs?: number;
  /** An `AbortSignal` that stops the worker. Running handlers finish first. */
  readonly signal?: CallOptions["signal"];
  /**
   * Receives what a handler has thrown, with its job, and the problems that the worker waits out, without one. By default
   * each is printed to standard error.
   */
  readonly onError?: (error: unknown, job: Job | undefined) => void;
}
