import { compareDlsn, type Dlsn } from "./dlsn.ts";
import type { Checkpoint, Run, Stamp, WriterHistory } from "./entry-trailer.ts";

/**
 * Which records of each client a stream has: the last one, and the positions of those whose acknowledgement the
 * client may have missed.
 */
export class WriterTable {
  /** Every writer with a record at or after this position is in the table. */
  horizon: Dlsn;
  runCount = 0;
  /** The least recently used is first. */
  private readonly writers = new Map<string, WriterHistory>();
  private readonly runsMax: number;

  constructor({ horizon, writers }: Checkpoint, runsMax: number) {
    this.horizon = horizon;
    this.runsMax = runsMax;
    for (const history of writers) {
      this.writers.set(history.writer, history);
      this.runCount += history.runs.length;
    }
  }

  lastSequence(writer: string): number | undefined {
    const last = this.writers.get(writer)?.runs.at(-1);
    return last && last.sequence + last.count - 1;
  }

  find(writer: string, sequence: number): Dlsn | undefined {
    const runs = this.writers.get(writer)?.runs ?? [];
    for (let low = 0, high = runs.length; low < high; ) {
      const middle = (low + high) >>> 1;
      const run = runs[middle] as Run;
      const offset = sequence - run.sequence;
      if (offset < 0) high = middle;
      else if (offset >= run.count) low = middle + 1;
      else return { ...run.first, slot: run.first.slot + offset };
    }
    return undefined;
  }

  /** Adds the stream's next entry. @param usedAt seconds since the Unix epoch. */
  add(segment: number, entryId: number, stamps: readonly Stamp[], usedAt: number): void {
    for (const { writer, sequence, count, slot, firstPending } of stamps) {
      const runs = this.writers.get(writer)?.runs ?? [];
      runs.push({ sequence, count, first: { segment, entryId, slot } });
      const settled = runs.findIndex((run) => run.sequence + run.count > firstPending);
      this.runCount += 1 - runs.splice(0, settled).length;
      this.writers.delete(writer);
      this.writers.set(writer, { writer, usedAt, runs });
    }
    for (const history of this.writers.values()) {
      if (this.runCount <= this.runsMax) break;
      this.evict(history, this.runCount - this.runsMax);
    }
  }

  /** Evicts the writers that were last used before a time. @returns a view that is valid until the next `add`. */
  checkpoint(usedAtMin: number): Checkpoint {
    for (const history of this.writers.values())
      if (history.usedAt < usedAtMin) this.evict(history, history.runs.length);
    return { horizon: this.horizon, writers: [...this.writers.values()] };
  }

  private evict({ writer, runs }: WriterHistory, count: number): void {
    const { segment, entryId } = (runs.at(-1) as Run).first;
    this.runCount -= runs.splice(0, count).length;
    if (runs.length > 0) return;
    this.writers.delete(writer);
    const after = { segment, entryId: entryId + 1, slot: 0 };
    if (compareDlsn(after, this.horizon) > 0) this.horizon = after;
  }
}
