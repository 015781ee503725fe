import { type FilePosition, toFilePosition } from "./format/format.ts";

/**
 * The maximum number of indexed batches. Beyond it every other one is dropped, so memory does not grow with
 * the log.
 */
const indexedBatchesMax = 65_536;

/** How many walks can continue where they stopped. */
const visitedMax = 8;

/** A batch's position and first index. */
export interface IndexedBatch {
  readonly firstIndex: number;
  readonly position: number;
}

/**
 * Maps an entry index to a position at which to start reading. Holds the first indexes and positions of some
 * batches, ascending.
 */
export class SparseIndex {
  private intervalBytes: number;
  private readonly max: number;
  private firstIndexes: number[] = [];
  private positions: number[] = [];
  /** Positions that are never thinned out. */
  private readonly pinned = new Set<number>();
  /** The batches at which the latest walks stopped, oldest first. */
  private visited: IndexedBatch[] = [];

  /** @param intervalBytes the initial minimum distance between two indexed batches. */
  constructor(intervalBytes: number, max: number = indexedBatchesMax) {
    this.intervalBytes = intervalBytes;
    this.max = max;
  }

  get size(): number {
    return this.positions.length;
  }

  /**
   * Indexes a batch unless it is close to the previous one. Pass `always` for the first batch after
   * corruption.
   */
  add(firstIndex: number, position: number, always = false): void {
    const last = this.positions[this.positions.length - 1];
    if (!always && last !== undefined && position - last < this.intervalBytes) return;
    if (always) this.pinned.add(position);
    this.firstIndexes.push(firstIndex);
    this.positions.push(position);
    while (this.positions.length - this.pinned.size > this.max) this.thin();
  }

  /** Doubles the interval, so a read may start up to twice as far before its target. */
  private thin(): void {
    this.intervalBytes *= 2;
    const { firstIndexes, positions } = this;
    this.firstIndexes = [];
    this.positions = [];
    let last = Number.NEGATIVE_INFINITY;
    for (const [i, position] of positions.entries()) {
      if (position - last < this.intervalBytes && !this.pinned.has(position)) continue;
      this.firstIndexes.push(firstIndexes[i] as number);
      this.positions.push(position);
      last = position;
    }
  }

  /**
   * The last indexed batch that starts at or before `index`, or the one `back` steps earlier; undefined if
   * there is none.
   */
  find(index: number, back = 0): FilePosition | undefined {
    const position = this.positions[this.countUpTo(index) - 1 - back];
    return position === undefined ? undefined : toFilePosition(position);
  }

  private countUpTo(index: number): number {
    let low = 0;
    let high = this.firstIndexes.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.firstIndexes[middle] as number) <= index) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Notes where a walk stopped, so that a sequential reader does not depend on the interval. */
  visit(batch: IndexedBatch): void {
    this.visited = [...this.visited.filter(({ position }) => position !== batch.position), batch].slice(
      -visitedMax,
    );
  }

  /** A visited batch that is closer to `index` than any indexed one. */
  findVisited(index: number): FilePosition | undefined {
    const indexed = this.positions[this.countUpTo(index) - 1] ?? -1;
    let best = indexed;
    for (const { firstIndex, position } of this.visited)
      if (firstIndex <= index) best = Math.max(best, position);
    return best === indexed ? undefined : toFilePosition(best);
  }

  forgetVisited(): void {
    this.visited = [];
  }

  /** Indexed batches before `position`, in order: the pinned ones, and at most `max` evenly spread others. */
  before(position: number, max: number = this.max): IndexedBatch[] {
    const batches: IndexedBatch[] = [];
    const step = Math.ceil(this.positions.length / max);
    const hasPinned = this.pinned.size > 0;
    for (let i = 0; i < this.positions.length; i += hasPinned ? 1 : step) {
      const one = this.positions[i] as number;
      if (one < position && (i % step === 0 || this.pinned.has(one)))
        batches.push({ firstIndex: this.firstIndexes[i] as number, position: one });
    }
    return batches;
  }

  /** Removes all batches before `position`. */
  dropBefore(position: number): void {
    this.visited = this.visited.filter((batch) => batch.position >= position);
    const first = this.positions.findIndex((one) => one >= position);
    const count = first === -1 ? this.positions.length : first;
    this.firstIndexes.splice(0, count);
    for (const removed of this.positions.splice(0, count)) this.pinned.delete(removed);
  }

  /** Removes all batches at or after `position`. */
  truncate(position: number): void {
    this.forgetVisited();
    while ((this.positions[this.positions.length - 1] ?? -1) >= position) {
      this.pinned.delete(this.positions.pop() as number);
      this.firstIndexes.pop();
    }
  }
}
