import { DurationHistogram } from "./counters.ts";

/**
 * Completed appends are dropped in batches of this size. Dropping each one would cost more than the
 * measurement.
 */
const compactAfter = 1_024;

/**
 * Commit latency: the time from a leader's append until a majority has synced it. Each proposal is one
 * observation, regardless of size. Appends that a deposed leader leaves uncommitted are not counted.
 */
export class CommitLatencies {
  readonly seconds: DurationHistogram = new DurationHistogram();
  /**
   * For each append, oldest first: its last index and its arrival time. The first `done` are already
   * committed.
   */
  private indexes: number[] = [];
  private times: number[] = [];
  private done = 0;
  private leading = false;
  private readonly now: () => number;

  /** `now` returns milliseconds. */
  constructor(now: () => number = () => performance.now()) {
    this.now = now;
  }

  roleChanged(leading: boolean): void {
    this.leading = leading;
    this.indexes = [];
    this.times = [];
    this.done = 0;
  }

  appended(lastIndex: number): void {
    if (!this.leading) return;
    this.indexes.push(lastIndex);
    this.times.push(this.now());
  }

  committed(index: number): void {
    if (this.done === this.indexes.length) return;
    const now = this.now();
    while (this.done < this.indexes.length && (this.indexes[this.done] as number) <= index) {
      this.seconds.observe((now - (this.times[this.done] as number)) / 1_000);
      this.done += 1;
    }
    if (this.done < this.indexes.length && this.done < compactAfter) return;
    this.indexes = this.indexes.slice(this.done);
    this.times = this.times.slice(this.done);
    this.done = 0;
  }
}
