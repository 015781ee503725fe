import { LogError } from "../../base/errors.ts";
import { forEachConcurrently, runTask, type Task, wait } from "../../base/task.ts";
import { type Micros, millisecond, second } from "../../base/units.ts";
import type { Client } from "../../client/client.ts";
import type { LogEntry } from "../../commitlog/protocol.ts";
import type { Clock } from "../../io/clock.ts";
import type { WireText } from "../format/calls.ts";
import { jobsProgram } from "../format/limits.ts";
import { type DecodedResults, decodeResults, isResults, textAt } from "../format/results.ts";

/** What the parts of a `JobsClient` share. */
export interface JobsContext {
  readonly log: Client;
  readonly clock: Clock;
  /** For how long a call waits while the cluster is silent. */
  readonly timeout: Micros;
  /** Calls never time out, and are repeated after any failure that may pass. */
  isPatient: boolean;
  isClosed: boolean;
}

/** The long texts of a response. One is undefined if its entry has been deleted since. */
export type Texts = readonly (string | undefined)[];

/** Receives the result of a call, with the texts to which it refers. */
export type Reply<T> = (error: Error | undefined, result: T, texts: Texts) => void;

export const noTexts: Texts = [];
export const retryDelay: Micros = 100 * millisecond;
/** The timeout of a request whose caller does its own timing. */
export const unlimited: Micros = 24 * 3_600 * second;

const entryReadsMax = 4;

export function textOf(texts: Texts, text: WireText): string | undefined {
  return typeof text === "number" ? texts[text] : text;
}

export function closedError(): LogError {
  return new LogError("cancelled", "the connection to the jobs is closed");
}

/** Whether a patient client repeats a call after this failure. */
export function mayPass({ isPatient, isClosed }: JobsContext, error: Error): boolean {
  return isPatient && !isClosed && error instanceof LogError && error.retry !== "never";
}

/** Decodes a response, and reads the texts that the node has not attached. `done` may be called synchronously. */
export function receive(
  context: JobsContext,
  encoded: Uint8Array | undefined,
  done: Reply<readonly unknown[]>,
): void {
  if (encoded === undefined || !isResults(encoded)) {
    const text = `the log does not run the program ${jobsProgram} of this release: start its nodes with --program ${jobsProgram}`;
    return done(new LogError("bad-configuration", text), [], noTexts);
  }
  const decoded = decodeResults(encoded);
  if (decoded.texts.length === decoded.slices.length) return done(undefined, decoded.results, decoded.texts);
  runTask(readTexts(context, decoded), (error, texts) => done(error, decoded.results, texts ?? noTexts));
}

function* readTexts(context: JobsContext, { slices, texts: attached }: DecodedResults): Task<Texts> {
  const texts = slices.map((_, at) => attached[at]);
  const missing = slices.map((slice, at) => ({ ...slice, at })).slice(attached.length);
  yield* forEachConcurrently(
    [...Map.groupBy(missing, ({ index }) => index)],
    entryReadsMax,
    function* ([index, wanted]) {
      const body = yield* readBody(context, index);
      for (const { at, offset, length } of wanted) texts[at] = body && textAt(body, offset, length);
    },
  );
  return texts;
}

function* readBody(context: JobsContext, index: number): Task<Uint8Array | undefined> {
  const { log, clock, timeout } = context;
  for (;;) {
    try {
      return (yield* wait<LogEntry>((done) =>
        log.get(index, { timeout, target: "leader", measuresSilence: true }, done),
      )).body;
    } catch (error) {
      if (error instanceof LogError && error.code === "index-below-start") return undefined;
      if (!mayPass(context, error as Error)) throw error;
      yield* wait<void>((done) => clock.at(clock.monotonic() + retryDelay, () => done(undefined, undefined)));
    }
  }
}
