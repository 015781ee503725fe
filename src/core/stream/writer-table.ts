import { type Micros, second } from "../base/units.ts";
import { compareDlsn, type Dlsn } from "./dlsn.ts";
import type { Checkpoint, Run, Stamp, WriterHistory } from "./entry-trailer.ts";

/** Well above the time for which a client resends a record or keeps an unused session. */
export const writerIdleMax: Micros = 900 * second;

/**
 * Which records of each client a stream has: the last one, and the positions of those whose acknowledgement the
 * client may have missed.
 */
export class WriterTable {
  /**
   * Every writer with a record at or after this position is in the table. It never moves back, and an
   * eviction moves it past that writer's last record, so that a forgotten writer is not taken for a new one.
   */
  horizon: Dlsn;
  /** The number of runs of all writers. `add` evicts down to `runsMax`. */
  runCount = 0;
  /** The least recently used is first. Each has at least one run, and its runs ascend by sequence number. */
  private readonly writers = new Map<string, WriterHistory>();
  /** On the monotonic clock: each writer's last record or, if it is inherited, this owner's first checkpoint. */
  private readonly seenAt = new Map<string, Micros>();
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
    for (let low = 0, high = runs.length; low < high;) {
      const middle = (low + high) >>> 1;
      const run = runs[middle] as Run;
      const offset = sequence - run.sequence;
      if (offset < 0) high = middle;
      else if (offset >= run.count) low = middle + 1;
      else return { ...run.first, slot: run.first.slot + offset };
    }
    return undefined;
  }

  /**
   * Adds the stream's next entry.
   * @param usedAt seconds since the Unix epoch, by which earlier versions evict.
   * @param now on the monotonic clock; undefined for an entry of an earlier owner.
   */
  add(segment: number, entryId: number, stamps: readonly Stamp[], usedAt: number, now?: Micros): void {
    for (const { writer, sequence, count, slot, firstPending } of stamps) {
      const runs = this.writers.get(writer)?.runs ?? [];
      runs.push({ sequence, count, first: { segment, entryId, slot } });
      const settled = runs.findIndex((run) => run.sequence + run.count > firstPending);
      this.runCount += 1 - runs.splice(0, settled).length;
      if (now !== undefined) this.seenAt.set(writer, now);
      this.writers.delete(writer);
      this.writers.set(writer, { writer, usedAt, runs });
    }
    for (const history of this.writers.values()) {
      if (this.runCount <= this.runsMax) break;
      this.evict(history, this.runCount - this.runsMax);
    }
  }

  /** The segment with the last record of the least recently used writer. */
  get idlestSegment(): number | undefined {
    const [idlest] = this.writers.values();
    return idlest?.runs.at(-1)?.first.segment;
  }

  /** Evicts the writers that have no record after a segment. */
  evictUpTo(segment: number): void {
    for (const history of this.writers.values()) {
      if ((history.runs.at(-1) as Run).first.segment > segment) return;
      this.evict(history, history.runs.length);
    }
  }

  /**
   * Evicts the writers that this process has observed to be idle.
   * @param now on the monotonic clock.
   * @returns a view that is valid until the next `add`.
   */
  checkpoint(now: Micros): Checkpoint {
    for (const history of this.writers.values()) {
      const seenAt = this.seenAt.getOrInsert(history.writer, now);
      if (now - seenAt > writerIdleMax) this.evict(history, history.runs.length);
    }
    return { horizon: this.horizon, writers: [...this.writers.values()] };
  }

  private evict({ writer, runs }: WriterHistory, count: number): void {
    const { segment, entryId } = (runs.at(-1) as Run).first;
    this.runCount -= runs.splice(0, count).length;
    if (runs.length > 0) return;
    this.writers.delete(writer);
    this.seenAt.delete(writer);
    const after = { segment, entryId: entryId + 1, slot: 0 };
    if (compareDlsn(after, this.horizon) > 0) this.horizon = after;
  }
}
