import { addAbortSignal } from "node:stream";
import type { Retry } from "../../core/base/errors.ts";
import { mebibyte } from "../../core/base/units.ts";
import { CommandFault, commandFaultOf } from "../../prod/platform/process/command-fault.ts";
import { ProgressLine } from "../../prod/platform/process/progress-line.ts";
import type { AppendSource } from "../command/client-options.ts";
import { inputOf, linesOf, readSource } from "../command/entry-source.ts";
import type { ClientRun } from "./run.ts";

/** Above the limit of every service, which reports its own. It only bounds the memory for an endless input. */
const itemBytesMax = 8 * mebibyte;
const inFlightMax = 256;
const inFlightBytesMax = 4 * mebibyte;

export interface Appended<Result> {
  readonly count: number;
  /** Undefined if the input was empty. */
  readonly first: Result | undefined;
  readonly last: Result | undefined;
}

/** Whether an error means that the item was not stored. */
function isDefinite(error: unknown): boolean {
  const { retry } = error as { readonly retry?: Retry };
  return retry !== undefined && retry !== "unknown";
}

/** Reads a whole input as one item. @throws InputError, LogError entry-too-large. */
export async function readItem(run: ClientRun, source: AppendSource): Promise<Uint8Array> {
  const data = await run.limit("reads", readSource(source, itemBytesMax), Number.POSITIVE_INFINITY);
  return typeof data === "string" ? new TextEncoder().encode(data) : data;
}

/**
 * Appends each line of an input, in order and pipelined. It stops at the first failure.
 * @param noun the plural of what the service calls one item.
 * @param mayBeRefused whether the service may reject a line for its size. No later line is sent until such a
 * line is stored, because the stored lines would otherwise have a gap.
 * @throws CommandFault that says how many lines were stored.
 */
export async function appendLines<Result>(
  run: ClientRun,
  source: AppendSource,
  noun: string,
  append: (data: Uint8Array) => Promise<Result>,
  mayBeRefused: (data: Uint8Array) => boolean,
): Promise<Appended<Result>> {
  const failed = new AbortController();
  const input = addAbortSignal(AbortSignal.any([run.signal, failed.signal]), inputOf(source));
  const inFlight: { readonly done: Promise<void>; readonly bytes: number }[] = [];
  let appended: Appended<Result> = { count: 0, first: undefined, last: undefined };
  let failure: { readonly error: unknown } | undefined;
  let inputFailure: { readonly error: unknown } | undefined;
  let [sent, refused, bytes] = [0, 0, 0];
  let previous = Promise.resolve();
  /** Records results in input order, so that `count` is the length of the acknowledged prefix. */
  const record = async (before: Promise<void>, outcome: Promise<Result>): Promise<void> => {
    const [, settled] = await Promise.allSettled([before, outcome]);
    if (settled.status === "rejected" && isDefinite(settled.reason)) refused += 1;
    if (failure !== undefined) return;
    if (settled.status === "fulfilled") {
      appended = { count: appended.count + 1, first: appended.first ?? settled.value, last: settled.value };
      return;
    }
    failure = { error: settled.reason };
    failed.abort();
  };
  const showsProgress = process.stderr.isTTY && !(source.kind === "stdin" && process.stdin.isTTY);
  const progress = showsProgress ? new ProgressLine(() => `${appended.count} ${noun} stored`) : undefined;
  try {
    for await (const line of linesOf(source, input, itemBytesMax)) {
      while (inFlight.length >= inFlightMax || bytes > inFlightBytesMax) {
        const oldest = inFlight.shift();
        await oldest?.done;
        bytes -= oldest?.bytes ?? 0;
      }
      if (failure !== undefined || run.signal.aborted) break;
      previous = record(previous, append(line));
      inFlight.push({ done: previous, bytes: line.length });
      bytes += line.length;
      sent += 1;
      if (mayBeRefused(line)) await previous;
    }
  } catch (error) {
    inputFailure = { error };
  }
  await previous;
  input.destroy();
  progress?.stop();
  const interrupted = run.signal.aborted
    ? { error: new CommandFault("cancelled", "interrupted") }
    : undefined;
  const ended = failure ?? interrupted ?? inputFailure;
  if (ended === undefined) return appended;
  const { code, message, retry } = commandFaultOf(ended.error);
  // Lines that were sent after the failed one may have been stored.
  const doubtful = sent - appended.count - refused;
  const more = doubtful > 0 ? `; up to ${doubtful} later ones may have been stored too` : "";
  const text = `${message}\nThe first ${appended.count} ${noun} of the input were stored${more}.`;
  throw new CommandFault(code, text, doubtful > 0 || run.signal.aborted ? "unknown" : retry);
}
