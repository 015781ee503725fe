import { assert } from "../base/assert.ts";
import type { Entry, LogEnd } from "../base/entry.ts";
import { LogError } from "../base/errors.ts";
import type { StateMachine } from "../commitlog/state-machine.ts";
import type { Clock } from "../io/clock.ts";
import type { ReadLimit } from "../storage/log-reader.ts";

/** Where committed entries come from: the window in memory, or else the disk. */
export interface EntrySource {
  fromWindow(first: number, bytesMax: number): readonly Entry[] | undefined;
  fromDisk(
    first: number,
    limit: ReadLimit,
    done: (error: Error | undefined, value: { before: LogEnd; entries: readonly Entry[] }) => void,
  ): void;
}

export interface ApplierEvents {
  /** These entries were applied, in order. */
  applied(entries: readonly Entry[]): void;
  /** An entry could not be read from disk. Call `retry` once it is repaired. */
  blocked(index: number, error: Error): void;
  /** The replicated program failed, and receives no more entries. */
  programFailed(error: LogError): void;
}

/** Spreads a backlog of entries over several turns. */
export interface Pace {
  readonly turnBytesMax: number;
  readonly clock: Pick<Clock, "soon">;
}

const applyBytesMax = 1_048_576;

/** Feeds the state machine with committed entries, in log order, each once. Raft §5.3: "applies log[lastApplied]". */
export class Applier {
  private readonly machine: StateMachine;
  private readonly source: EntrySource;
  private readonly events: ApplierEvents;
  private readonly entriesMax: number;
  private readonly pace: Pace | undefined;
  /** The bytes applied since the applier last waited. Many commits can arrive before any timer runs. */
  private turnBytes = 0;
  private commitIndex = -1;
  /** It waits for the disk, or for its next turn. */
  private loading = false;
  private stopped = false;

  /**
   * @param entriesMax the most entries applied at once. Their results must be reported before they are
   * evicted.
   */
  constructor(
    machine: StateMachine,
    source: EntrySource,
    events: ApplierEvents,
    entriesMax: number,
    pace?: Pace,
  ) {
    this.pace = pace;
    this.machine = machine;
    this.source = source;
    this.events = events;
    this.entriesMax = entriesMax;
  }

  get appliedIndex(): number {
    return this.machine.appliedIndex;
  }

  /** Everything up to `index` is committed: applies the entries in memory and loads the others. */
  commit(index: number): void {
    assert(index >= this.commitIndex, "the commit index never goes back");
    this.commitIndex = index;
    this.advance();
  }

  retry(): void {
    this.advance();
  }

  stop(): void {
    this.stopped = true;
  }

  private advance(): void {
    while (!this.loading && !this.stopped && this.machine.appliedIndex < this.commitIndex) {
      if (this.pace !== undefined && this.turnBytes >= this.pace.turnBytesMax) return this.pause(this.pace);
      const first = this.machine.appliedIndex + 1;
      const entries = this.source.fromWindow(first, this.bytesMax);
      if (entries === undefined) return this.load(first);
      assert(entries.length > 0, "a committed entry is in the log");
      this.applyUpTo(entries, this.commitIndex);
    }
  }

  private get bytesMax(): number {
    return Math.min(applyBytesMax, this.pace?.turnBytesMax ?? applyBytesMax);
  }

  private pause({ clock }: Pace): void {
    this.loading = true;
    clock.soon(() => {
      this.loading = false;
      this.turnBytes = 0;
      this.advance();
    });
  }

  private load(first: number): void {
    this.loading = true;
    // Later entries may be truncated during the read. Only those committed now cannot change.
    const limit = this.commitIndex;
    this.source.fromDisk(first, { last: limit, bytesMax: this.bytesMax }, (error, value) => {
      this.loading = false;
      this.turnBytes = 0;
      if (this.stopped) return;
      // A snapshot has covered these entries in the meantime.
      if (this.machine.appliedIndex >= first) return this.advance();
      if (error !== undefined || value.entries.length === 0) {
        return this.events.blocked(first, error ?? new Error("the entry is not on the disk yet"));
      }
      this.applyUpTo(value.entries, limit);
      this.advance();
    });
  }

  private applyUpTo(entries: readonly Entry[], limit: number): void {
    const beyond = entries.findIndex((entry) => entry.index > limit);
    const committed = beyond === -1 ? entries : entries.slice(0, beyond);
    for (let at = 0; at < committed.length && !this.stopped; at += this.entriesMax) {
      const part =
        committed.length <= this.entriesMax ? committed : committed.slice(at, at + this.entriesMax);
      if (!this.apply(part)) return;
      if (this.pace !== undefined) for (const { size } of part) this.turnBytes += size;
      this.events.applied(part);
    }
  }

  /** @returns false if the program failed. */
  private apply(entries: readonly Entry[]): boolean {
    try {
      this.machine.apply(entries);
      return true;
    } catch (error) {
      if (!(error instanceof LogError && error.code === "program-failed")) throw error;
      this.stopped = true;
      this.events.programFailed(error);
      return false;
    }
  }
}
