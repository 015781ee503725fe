import type { Task } from "../../core/base/task.ts";
import type { Dlsn } from "../../core/stream/dlsn.ts";
import { streamFaultOf } from "../../core/stream/fault.ts";
import { isStreamName } from "../../core/stream/stream-name.ts";
import type { StreamPorts } from "../../core/stream/stream-ports.ts";
import { StreamStore } from "../../core/stream/stream-store.ts";
import { StreamCluster } from "../../prod/clients/streams/stream-cluster.ts";
import { promisedTask } from "../../prod/platform/process/promised.ts";
import { UsageError } from "../../prod/platform/process/usage-error.ts";
import type { DashCommand } from "../command/dash-command.ts";
import type { DashArguments, DashOption } from "../command/options.ts";

const zkTimeoutMs = 10_000;
const connectMsMax = 10_000;

export interface ToolCommand extends DashCommand {
  /** @returns whether it succeeded. */
  readonly run: (args: DashArguments) => Promise<boolean>;
}

export const uri: DashOption = {
  short: "u",
  long: "uri",
  value: "distributedlog uri",
  about: "the namespace; required",
};
export const stream: DashOption = {
  short: "s",
  long: "stream",
  value: "name",
  about: "the stream; required",
};
export const force: DashOption = { short: "f", long: "force", about: "do not ask for confirmation" };
/** DistributedLog's commands accept -f even if they never prompt. */
export const ignoredForce: DashOption = {
  short: "f",
  long: "force",
  about: "ignored: this command does not prompt",
};
export const json: DashOption = { short: "json", long: "json", about: "one JSON object per line" };

function namespaceOf({ options }: DashArguments): string {
  const namespaceUri = options.get("u");
  if (namespaceUri === undefined) throw new UsageError("-u is required");
  return namespaceUri;
}

/** Runs `work` with the metadata of a namespace, which need not be bound. */
export async function withStore<T>(
  args: DashArguments,
  work: (store: StreamStore, cluster: StreamCluster) => Promise<T>,
): Promise<T> {
  const cluster = new StreamCluster(namespaceOf(args), zkTimeoutMs);
  try {
    await cluster.waitUntilConnected(connectMsMax);
    return await work(new StreamStore(cluster.metadata, cluster.namespace), cluster);
  } finally {
    await cluster.close();
  }
}

/** Runs a core task on one stream, and adds the stream's name to its errors. */
export type RunTask = <T>(task: Task<T>) => Promise<T>;

/** Runs `work` with one stream, connected to its metadata and bookies. @throws LogError, StreamFault. */
export async function withStream<T>(
  args: DashArguments,
  work: (ports: StreamPorts, name: string, run: RunTask) => Promise<T>,
): Promise<T> {
  const name = args.options.get("s");
  if (name === undefined) throw new UsageError("-s is required");
  if (!isStreamName(name))
    throw new UsageError(`-s is ${JSON.stringify(name)}, which is not a valid stream name`);
  const cluster = new StreamCluster(namespaceOf(args), zkTimeoutMs);
  const run: RunTask = (task) => {
    cluster.turns.enter();
    return promisedTask(task).catch((error: unknown) => {
      throw streamFaultOf(name, error);
    });
  };
  try {
    await cluster.waitUntilConnected(connectMsMax);
    return await work(await cluster.open(), name, run);
  } finally {
    await cluster.close();
  }
}

/** `1,0,0`, or as DistributedLog prints it: `DLSN{logSegmentSequenceNo=1, entryId=0, slotId=0}`. */
export function parseDlsn(text: string, what: string): Dlsn {
  const numbers =
    /^(?:DLSN\{logSegmentSequenceNo=)?(\d{1,15}), *(?:entryId=)?(\d{1,15}), *(?:slotId=)?(\d{1,15})\}?$/;
  const [, segment, entryId, slot] = numbers.exec(text.trim()) ?? [];
  if (segment === undefined)
    throw new UsageError(
      `${what} is ${JSON.stringify(text)}; allowed: a DLSN such as 1,0,0: segment, entry, slot`,
    );
  return { segment: Number(segment), entryId: Number(entryId), slot: Number(slot) };
}

/** The value of an integer option; undefined if it was not given. */
export function numberOf({ options }: DashArguments, name: string): number | undefined {
  const value = options.get(name);
  if (value !== undefined && !/^\d{1,15}$/.test(value))
    throw new UsageError(`-${name} is ${JSON.stringify(value)}; allowed: a whole number from 0`);
  return value === undefined ? undefined : Number(value);
}
