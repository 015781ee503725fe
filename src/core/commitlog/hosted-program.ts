import { bodyOf, type Entry } from "../base/entry.ts";
import { LogError } from "../base/errors.ts";
import { type Application, snapshotChunkBytesMax } from "./application.ts";
import { defaultOutcomeLimits, type OutcomeLimits } from "./limits.ts";
import type { ProgramSnapshot } from "./log-snapshot.ts";
import { Outcomes } from "./outcomes.ts";
import { checkRecorded, nameOf } from "./program-name.ts";
import { readNotes, withNotes } from "./program-notes.ts";
import { Refusals } from "./refusals.ts";

export interface ProgramRestorer {
  /** Takes the next of the program's own chunks. */
  add(chunk: Uint8Array): void;
  /** @param index the last index that the snapshot covers. */
  install(outcomes: readonly Uint8Array[], index: number): void;
}

/** Runs the program on a log, and keeps the outcomes of its latest commands, and which commands it refused. */
export class HostedProgram {
  refusals: Refusals = new Refusals();
  /** The name that the log has recorded, which is also the program's. */
  recordedName: string | undefined;
  private readonly application: Application;
  private readonly limits: OutcomeLimits | undefined;
  private outcomes: Outcomes;
  private fault: LogError | undefined;

  constructor(application: Application, limits: OutcomeLimits | undefined) {
    this.application = application;
    const { keptOutcomesMax } = application;
    this.limits =
      keptOutcomesMax === undefined ? limits : { ...(limits ?? defaultOutcomeLimits), keptOutcomesMax };
    this.outcomes = new Outcomes(this.limits);
  }

  get hasFailed(): boolean {
    return this.fault !== undefined;
  }

  /** The format that the log must have for the program's current rules. */
  get logFormat(): number {
    return this.application.logFormat ?? 0;
  }

  /**
   * @param format the log's format at this entry.
   * @throws LogError `program-failed`, and then for every later command, because the state may be partially
   * updated.
   */
  apply(entry: Entry, format: number): void {
    if (this.fault !== undefined) throw this.fault;
    const { index, term } = entry;
    if (index <= this.persistedIndex) {
      this.refusals.forgetBefore(index + 1);
      return this.outcomes.forget(index);
    }
    let outcome: Uint8Array;
    try {
      const command = { index, term, body: bodyOf(entry) };
      outcome = this.application.apply(format < this.logFormat ? { ...command, isLegacy: true } : command);
      if (!(outcome instanceof Uint8Array)) throw new TypeError("apply gave no bytes as the outcome");
      if (this.application.isRefusalOutcome?.(outcome) === true) this.refusals.add(index);
    } catch (cause) {
      throw this.failed(`at entry ${index}`, cause);
    }
    this.outcomes.keep(index, outcome);
  }

  /** Why these commands may not enter the log; undefined if they may. */
  refusal(bodies: readonly Uint8Array[]): LogError | undefined {
    for (const body of bodies) {
      const why = this.application.whyNotAppendable?.(body);
      if (why !== undefined) return new LogError("malformed-frame", `a command was not appended: ${why}`);
    }
    return undefined;
  }

  private failed(when: string, cause: unknown): LogError {
    const why = cause instanceof Error ? `${cause.name}: ${cause.message}` : String(cause);
    this.fault = new LogError("program-failed", `the program failed ${when}: ${why}`, { cause });
    return this.fault;
  }

  /** The last index on disk, for a program that persists its own state. */
  private get persistedIndex(): number {
    return this.application.appliedIndex ?? -1;
  }

  outcomesOf(indexes: readonly number[]): readonly (Uint8Array | undefined)[] | undefined {
    const outcomes = indexes.map((index) => this.outcomes.at(index));
    return outcomes.every((outcome) => outcome?.length === 0) ? undefined : outcomes;
  }

  flush(index: number, done: () => void): void {
    const { derived } = this.application;
    if (derived === undefined) done();
    else derived.flush(index, done);
  }

  /** The state as of this call. A generator does nothing until its first step, so that step is taken now. */
  snapshot(): ProgramSnapshot<Iterator<Uint8Array>> {
    const outcomes = withNotes(this.outcomes.snapshot(), {
      name: this.recordedName,
      refusals: this.refusals,
    });
    let chunks: Iterator<Uint8Array> | undefined;
    const step = (): IteratorResult<Uint8Array> => {
      try {
        chunks ??= this.application.snapshot();
        const next = chunks.next();
        const length = next.done === true ? 0 : next.value.length;
        if (length <= snapshotChunkBytesMax) return next;
        // A larger chunk could not be read back.
        throw new RangeError(`a chunk of ${length} bytes, where ${snapshotChunkBytesMax} are allowed`);
      } catch (cause) {
        throw this.failed("as it wrote its snapshot", cause);
      }
    };
    let first: IteratorResult<Uint8Array> | undefined = step();
    const next = (): IteratorResult<Uint8Array> => {
      const taken = first ?? step();
      first = undefined;
      return taken;
    };
    const end = (): IteratorResult<Uint8Array> => {
      try {
        chunks?.return?.();
      } catch (cause) {
        throw this.failed("as its snapshot was given up", cause);
      }
      return { done: true, value: undefined };
    };
    return { outcomes, state: { next, return: end } };
  }

  restorer(): ProgramRestorer {
    const stepwise = this.application.restorer?.();
    const state: Uint8Array[] = [];
    // Reported by `install`, so that a program fails in the same way whether or not it restores in steps.
    let failure: { readonly cause: unknown } | undefined;
    return {
      add: (chunk) => {
        try {
          if (stepwise === undefined) state.push(chunk.slice());
          else if (failure === undefined) stepwise.add(chunk);
        } catch (cause) {
          failure = { cause };
        }
      },
      install: (outcomes, index) =>
        this.restore(outcomes, index, () => {
          if (failure !== undefined) throw failure.cause;
          if (stepwise === undefined) this.application.restore(state, index);
          else stepwise.install();
        }),
    };
  }

  private restore(outcomes: readonly Uint8Array[], index: number, install: () => void): void {
    const kept = Outcomes.from(this.limits, outcomes);
    const { name, refusals } = readNotes(outcomes, index);
    if (name !== undefined) checkRecorded(name, nameOf(this.application));
    try {
      if (this.persistedIndex < index) install();
    } catch (cause) {
      // A program that finds its snapshot corrupt throws a LogError, and is then given an older one.
      throw cause instanceof LogError ? cause : this.failed("as it read its snapshot", cause);
    }
    this.outcomes = kept;
    this.refusals = refusals;
    this.recordedName = name;
  }
}
