import { LogError } from "../base/errors.ts";
import type { Done } from "../base/task.ts";
import { type Micros, millisecond } from "../base/units.ts";
import type { Application } from "../commitlog/application.ts";
import type { CommitLog } from "../commitlog/commit-log.ts";
import { describeProgram, nameOf } from "../commitlog/program-name.ts";
import type { ProgramQuery } from "../commitlog/protocol.ts";
import type { Clock } from "../io/clock.ts";
import { answerQuery, type EncodedAnswer } from "../program/answer-query.ts";
import type { ReadGate } from "./read-throttle.ts";
import type { ReadEntry, Reads, Staleness } from "./reads.ts";
import type { SlicedResult, SliceReader } from "./slice-reader.ts";
import { WaitingQueries, type WaitingQuery } from "./waiting-queries.ts";

export interface ProgramReadsOptions {
  readonly application: Application | undefined;
  readonly commitLog: CommitLog;
  readonly reads: Pick<Reads, "readIndex">;
  readonly slices: SliceReader;
  readonly clock: Clock;
  /** The limit on waiting queries. */
  readonly waitingMax: number;
  /** See `ReadSource.staleness`. */
  staleness(): Staleness | undefined;
  /** See `ProgramCheck.difference`. */
  difference(): string | undefined;
}

export interface QueryResult {
  readonly answer: Uint8Array;
  /** Whether the program still answers "not yet". */
  readonly isExpired: boolean;
}

type Results = readonly (Uint8Array | undefined)[];

/** Serves the reads that depend on a log's program: queries, slices, and which commands it has refused. */
export class ProgramReads {
  readonly waiting: WaitingQueries;
  private isStopped = false;
  private readonly options: ProgramReadsOptions;

  constructor(options: ProgramReadsOptions) {
    this.options = options;
    this.waiting = new WaitingQueries(options.clock);
  }

  /**
   * Dissertation §6.4: the state is read once it includes the read index. It includes it from then on, so a query that
   * waits needs no other.
   * @returns a function that fails the query with `cancelled`, unless it has been answered.
   */
  query(query: ProgramQuery, wait: Micros, done: Done<QueryResult>, gate: ReadGate): () => void {
    const { clock, reads, staleness } = this.options;
    const deadline = clock.monotonic() + wait;
    let isDone = false;
    let latest: Uint8Array;
    const finish: Done<QueryResult> = (error, result) => {
      if (isDone) return;
      isDone = true;
      done(error, result);
    };
    const fail = (error: Error): void => finish(error, undefined as never);
    const respond = (isExpired: boolean, loaded: () => void): void =>
      this.attachSlices([latest], ([answer = latest]) => {
        finish(undefined, { answer, isExpired });
        loaded();
      });
    const run = (loaded: () => void): void => {
      if (isDone) return loaded();
      const result = this.answer(query);
      if (result instanceof LogError) fail(result);
      else {
        latest = result.answer;
        const { key } = result;
        if (key === undefined || clock.monotonic() >= deadline) return respond(key !== undefined, loaded);
        const refusal = this.whyCannotWait();
        if (refusal === undefined) this.waiting.park(waiter, key, deadline);
        else fail(refusal);
      }
      loaded();
    };
    const waiter: WaitingQuery = {
      retry: () => gate.admit(run),
      expire: () => {
        const stale = staleness();
        if (stale === undefined) gate.admit((loaded) => respond(true, loaded));
        else fail(cannotWait(stale));
      },
      fail,
    };
    reads.readIndex((error) => (error === undefined ? gate.admit(run) : fail(error)));
    return () => {
      this.waiting.remove(waiter);
      fail(new LogError("cancelled", "the caller cancelled the query"));
    };
  }

  private whyCannotWait(): LogError | undefined {
    if (this.isStopped) return new LogError("stopping", "the node is stopping");
    const stale = this.options.staleness();
    if (stale !== undefined) return cannotWait(stale);
    const { size } = this.waiting;
    if (size < this.options.waitingMax) return undefined;
    return new LogError("pending-full", `${size} queries are already waiting`);
  }

  /** Appends their slices to the outcomes of one response. Those without any do not wait for the gate. */
  withSlices(outcomes: Results, gate: ReadGate, done: (outcomes: Results) => void): void {
    const sliced = this.sliced(outcomes);
    if (sliced === undefined) return done(outcomes);
    gate.admit((loaded) =>
      this.options.slices.attach(sliced, (attached) => {
        done(attached);
        loaded();
      }),
    );
  }

  private attachSlices(results: Results, done: (results: Results) => void): void {
    const sliced = this.sliced(results);
    if (sliced === undefined) done(results);
    else this.options.slices.attach(sliced, done);
  }

  /** Undefined if no result has a slice. */
  private sliced(results: Results): SlicedResult[] | undefined {
    const { application } = this.options;
    if (application?.slicesOf === undefined) return undefined;
    const sliced = results.map((result) => ({
      result,
      slices: (result && application.slicesOf?.(result)) ?? [],
    }));
    return sliced.some(({ slices }) => slices.length > 0) ? sliced : undefined;
  }

  stop(): void {
    this.isStopped = true;
    this.waiting.failAll("stopping", "the node is stopping");
  }

  private answer({ program, input }: ProgramQuery): EncodedAnswer | LogError {
    const { application, commitLog } = this.options;
    const own = nameOf(application);
    if (commitLog.hasProgramFailed) return new LogError("unavailable", "this node's program has failed");
    if (program !== "" && program !== own)
      return this.unsupported(`not ${program}: start every node with --program`);
    if (!own || application?.answerQuery === undefined)
      return this.unsupported("and queries need a program with programName and answerQuery");
    if (program !== "" && commitLog.programName === undefined)
      return new LogError(
        "unavailable",
        `the log has not recorded ${describeProgram(own)} yet: every member must be up and run it`,
      );
    const context = { wallMs: Math.floor(this.options.clock.wall() / millisecond) };
    return answerQuery(
      input,
      (query) => application.answerQuery?.(query, context),
      application.slicesOf !== undefined,
    );
  }

  /** The entries, each with whether it was refused. */
  withRefusals(entries: readonly ReadEntry[]): readonly ReadEntry[] | LogError {
    const { application, commitLog } = this.options;
    const { refusals } = commitLog;
    if (commitLog.hasProgramFailed) return new LogError("unavailable", "this node's program has failed");
    if (refusals === undefined || application?.isRefusalOutcome === undefined)
      return this.unsupported("and outcomes need a Program, or an Application with isRefusalOutcome");
    const { knownFrom } = refusals;
    const first = entries[0]?.index ?? Number.POSITIVE_INFINITY;
    const firstIndex = commitLog.start.index + 1;
    // The start has moved during the read.
    if (first < firstIndex)
      return new LogError("index-below-start", `entry ${first} is no longer kept`, { firstIndex });
    if (first < knownFrom)
      return new LogError(
        "index-out-of-range",
        `this node knows which commands were refused only from index ${knownFrom} on: earlier ones were applied by an earlier release or by a program that persists its own state. A raw tail reads them, including the refused ones`,
      );
    return entries.map((entry) => ({ ...entry, refused: refusals.has(entry.index) }));
  }

  /** If the members differ, as in a rolling upgrade, the client tries another one. */
  private unsupported(why: string): LogError {
    const { application, difference } = this.options;
    const text = `this node runs ${describeProgram(nameOf(application))}, ${why}`;
    return new LogError("bad-configuration", text, { retry: difference() === undefined ? "never" : "later" });
  }
}

/** Another node may already have the change for which the query would wait. */
function cannotWait({ why }: Staleness): LogError {
  return new LogError("unavailable", `a query cannot wait at this node: ${why}`);
}
