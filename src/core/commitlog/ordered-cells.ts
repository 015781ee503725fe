/** A key and its value, in a doubly linked list in insertion order. */
export interface Cell<T> {
  readonly key: string;
  value: T;
  /** For iterators: the number of the last iteration that is done with this cell. */
  visitedEpoch: number;
  /** A removed cell keeps its predecessor, so that an iterator positioned on it can continue. */
  before: Cell<T> | undefined;
  after: Cell<T> | undefined;
  removed: boolean;
}

/** The average number of keys per bucket at which another bucket is split. */
const keysPerBucket = 1_024;

/**
 * An insertion-ordered map. A `Map` with a million keys stalls for hundreds of milliseconds whenever it is
 * resized. This one spreads its keys over many small Maps, and splits one at a time.
 * Source: W. Litwin, Linear Hashing (VLDB 1980).
 */
export class OrderedCells<T> {
  private readonly buckets: Map<string, Cell<T>>[] = [new Map<string, Cell<T>>()];
  /** The number of buckets when this round of doubling began. Those before `splitCount` have been split. */
  private roundSize = 1;
  private splitCount = 0;
  private first: Cell<T> | undefined;
  private last: Cell<T> | undefined;
  size = 0;

  get(key: string): Cell<T> | undefined {
    return this.bucketOf(key).get(key);
  }

  /** @param key must be absent. */
  add(key: string, value: T, visitedEpoch: number): void {
    const cell: Cell<T> = { key, value, visitedEpoch, before: this.last, after: undefined, removed: false };
    if (this.last === undefined) this.first = cell;
    else this.last.after = cell;
    this.last = cell;
    this.bucketOf(key).set(key, cell);
    this.size += 1;
    if (this.size > this.buckets.length * keysPerBucket) this.splitNext();
  }

  remove(cell: Cell<T>): void {
    const { key, before, after } = cell;
    if (before === undefined) this.first = after;
    else before.after = after;
    if (after === undefined) this.last = before;
    else after.before = before;
    cell.removed = true;
    this.bucketOf(key).delete(key);
    this.size -= 1;
  }

  /** Undoes `remove`, while the list is as that call left it. */
  reinsert(cell: Cell<T>): void {
    const { key, before, after } = cell;
    if (before === undefined) this.first = cell;
    else before.after = cell;
    if (after === undefined) this.last = cell;
    else after.before = cell;
    cell.removed = false;
    this.bucketOf(key).set(key, cell);
    this.size += 1;
  }

  /** The cell after `cell`, which may have been removed since; the first cell if `cell` is undefined. */
  next(cell: Cell<T> | undefined): Cell<T> | undefined {
    let from = cell;
    while (from?.removed === true) from = from.before;
    return from === undefined ? this.first : from.after;
  }

  private bucketOf(key: string): Map<string, Cell<T>> {
    const { buckets } = this;
    if (buckets.length === 1) return buckets[0] as Map<string, Cell<T>>;
    const hash = hashOf(key);
    const slot = hash & (this.roundSize - 1);
    return buckets[slot < this.splitCount ? hash & (2 * this.roundSize - 1) : slot] as Map<string, Cell<T>>;
  }

  private splitNext(): void {
    const { buckets, splitCount, roundSize } = this;
    const bucket = buckets[splitCount] as Map<string, Cell<T>>;
    const [stays, moves] = [new Map<string, Cell<T>>(), new Map<string, Cell<T>>()];
    for (const [key, cell] of bucket) ((hashOf(key) & roundSize) === 0 ? stays : moves).set(key, cell);
    buckets[splitCount] = stays;
    buckets.push(moves);
    this.splitCount += 1;
    if (this.splitCount < roundSize) return;
    this.roundSize *= 2;
    this.splitCount = 0;
  }
}

/** FNV-1a, with its upper bits mixed into the lower ones. */
function hashOf(key: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < key.length; at++) hash = Math.imul(hash ^ key.charCodeAt(at), 0x01000193);
  return hash ^ (hash >>> 15);
}
