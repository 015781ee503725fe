/** The `quorumlog/bullmq` entry point: a backend for BullMQ. See docs/develop/bullmq.md. */

import { LogError } from "../core/base/errors.ts";
import { jobsProgram } from "../core/jobs/format/limits.ts";
import { checkedObject, checkKeys } from "./clients/common/client-input.ts";
import { optionNames } from "./clients/common/client-options.ts";
import { backendFactoryOf } from "./clients/jobs/backend/backend.ts";
import { Connection } from "./clients/jobs/connection.ts";
import type { BullMqParts } from "./clients/jobs/errors.ts";
import type {
  BullMqModule,
  EmbeddedJobsOptions,
  Jobs,
  RemoteJobsOptions,
} from "./clients/jobs/jobs-options.ts";
import { Link } from "./clients/jobs/link.ts";
import { raceSearch } from "./clients/jobs/race-search.ts";

export type { BullMqModule, EmbeddedJobsOptions, Jobs, RemoteJobsOptions };

const embeddedNames = ["bullmq", "directory", "listen", "settings", "timeoutMs"];
const remoteNames = ["bullmq", ...optionNames.filter((name) => name !== "sessions")];

/**
 * Opens a store for BullMQ's queues: a node in this process with `directory`, or a cluster with `hosts` or `peers`.
 * @throws LogError if the options are wrong, the directory is in use, or the nodes run another program; BullMQ's
 * `ConnectionClosedError` if they do not answer.
 */
export async function openJobs<Module extends BullMqModule>(
  options: EmbeddedJobsOptions<Module> | RemoteJobsOptions<Module>,
): Promise<Jobs<Module>> {
  const isEmbedded = checkedPlace(options);
  const bullmq = checkedModule(options.bullmq);
  const opened = raceSearch?.opening((options as EmbeddedJobsOptions).directory);
  // A client of a cluster does not load the server.
  const node = isEmbedded
    ? await (await import("./servers/log/embedded-jobs.ts")).startEmbeddedNode(options as EmbeddedJobsOptions)
    : undefined;
  let link: Link | undefined;
  let closed: Promise<void> | undefined;
  const close = (): Promise<void> => (closed ??= Promise.resolve(link?.close()).then(() => node?.stop()));
  try {
    const { hosts, group } = options as RemoteJobsOptions;
    const service = hosts === undefined ? {} : { group: group ?? jobsProgram };
    link = new Link(bullmq, { ...options, ...service, ...node?.options }, node?.host);
    const connection = new Connection(link, link.producers);
    // A query fails unless the nodes run the program. A new node answers it only after its first write.
    if (isEmbedded)
      await connection.write(
        { name: "wake", queue: "", argument: {} },
        { command: "openJobs" },
        () => undefined,
      );
    else await connection.read("queue", "", {}, () => undefined);
    await link.connectWorkers();
    if (raceSearch !== undefined) await link.handOverTo(raceSearch);
    return {
      backend: backendFactoryOf(link) as Jobs<Module>["backend"],
      async setRecordsMax(recordsMax) {
        if (!Number.isSafeInteger(recordsMax) || recordsMax < 1)
          throw new LogError("bad-configuration", "recordsMax must be a positive integer");
        await connection.write(
          { name: "setRecordsMax", queue: "", argument: { recordsMax } },
          { command: "setRecordsMax" },
          () => undefined,
        );
      },
      close,
      [Symbol.asyncDispose]: close,
    };
  } catch (error) {
    await close();
    throw error;
  } finally {
    opened?.();
  }
}

/** A missing variable must not send jobs to a default place. @returns whether the node is embedded. */
function checkedPlace(options: object): boolean {
  const { directory, hosts, peers } = checkedObject("options", options) as {
    readonly [name: string]: unknown;
  };
  if ((directory === undefined) === ((hosts ?? peers) === undefined))
    throw new LogError(
      "bad-configuration",
      "pass either directory, for a node in this process, or peers or hosts, for a cluster",
    );
  const given = Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined));
  checkKeys(given, directory === undefined ? remoteNames : embeddedNames);
  return directory !== undefined;
}

function checkedModule(module: unknown): BullMqParts {
  const { ConnectionClosedError, setDefaultBackendFactory } = (module ?? {}) as Partial<
    BullMqParts & BullMqModule
  >;
  if (ConnectionClosedError !== undefined && setDefaultBackendFactory !== undefined)
    return module as BullMqParts;
  throw new LogError(
    "bad-configuration",
    'bullmq must be the module of BullMQ 6.9 or later: import * as bullmq from "bullmq"',
  );
}
