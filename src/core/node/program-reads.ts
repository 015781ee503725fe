import { LogError } from "../base/errors.ts";
import type { Done } from "../base/task.ts";
import type { Application } from "../commitlog/application.ts";
import type { CommitLog } from "../commitlog/commit-log.ts";
import { describeProgram, nameOf } from "../commitlog/program-name.ts";
import type { ProgramQuery } from "../commitlog/protocol.ts";
import { answerQuery } from "../program/answer-query.ts";
import type { ReadGate } from "./read-throttle.ts";
import type { ReadEntry, Reads } from "./reads.ts";

export interface ProgramReadsOptions {
  readonly application: Application | undefined;
  readonly commitLog: CommitLog;
  readonly reads: Pick<Reads, "readIndex">;
  /** See `ProgramCheck.difference`. */
  difference(): string | undefined;
}

/** Serves the reads that depend on a log's program: queries, and which commands it has refused. */
export class ProgramReads {
  private readonly options: ProgramReadsOptions;

  constructor(options: ProgramReadsOptions) {
    this.options = options;
  }

  /** Dissertation §6.4: the state is read once it includes the read index. */
  query(query: ProgramQuery, done: Done<Uint8Array>, gate: ReadGate): void {
    this.options.reads.readIndex((error) => {
      if (error !== undefined) return done(error, undefined as never);
      gate.admit((loaded) => {
        const answer = this.answer(query);
        if (answer instanceof LogError) done(answer, undefined as never);
        else done(undefined, answer);
        loaded();
      });
    });
  }

  private answer({ program, input }: ProgramQuery): Uint8Array | LogError {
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
    return answerQuery(input, (query) => application.answerQuery?.(query));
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
