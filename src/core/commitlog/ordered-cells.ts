/** A key and its value, in a doubly linked list in insertion order. */
export interface Cell<T> {
  readonly key: string;
  value: T;
  /** For iterators: the number of the last iteration that is done with this cell. */
  passed: number;
  /** A removed cell keeps its predecessor, so that an iterator positioned on it can continue. */
  before: Cell<T> | undefined;
  after: Cell<T> | undefined;
  gone: boolean;
}

/** The average number of keys per bucket at which another bucket is split. */
const partKeys = 1_024;

/**
 * An insertion-ordered map. A `Map` with a million keys stalls for hundreds of milliseconds whenever it is
 * resized. This one spreads its keys over many small Maps, and splits one at a time.
 * Source: W. Litwin, Linear Hashing (VLDB 1980).
 */
export class OrderedCells<T> {
  private readonly parts: Map<string, Cell<T>>[] = [new Map<string, Cell<T>>()];
  /** The number of buckets when this round of doubling began. Those before `splitCount` have been split. */
  private half = 1;
  private divided = 0;
  private first: Cell<T> | undefined;
  private last: Cell<T> | undefined;
  size = 0;

  get(key: string): Cell<T> | undefined {
    return this.partOf(key).get(key);
  }

  /** @param key must be absent. */
  add(key: string, value: T, passed: number): void {
    const cell: Cell<T> = { key, value, passed, before: this.last, after: undefined, gone: false };
    if (this.last === undefined) this.first = cell;
    else this.last.after = cell;
    this.last = cell;
    this.partOf(key).set(key, cell);
    this.size += 1;
    if (this.size > this.parts.length * partKeys) this.divideNext();
  }

  remove(cell: Cell<T>): void {
    const { key, before, after } = cell;
    if (before === undefined) this.first = after;
    else before.after = after;
    if (after === undefined) this.last = before;
    else after.before = before;
    cell.gone = true;
    this.partOf(key).delete(key);
    this.size -= 1;
  }

  /** The cell after `cell`, which may have been removed since; the first cell if `cell` is undefined. */
  next(cell: Cell<T> | undefined): Cell<T> | undefined {
    let from = cell;
    while (from?.gone === true) from = from.before;
    return from === undefined ? this.first : from.after;
  }

  private partOf(key: string): Map<string, Cell<T>> {
    const { parts } = this;
    if (parts.length === 1) return parts[0] as Map<string, Cell<T>>;
    const hash = hashOf(key);
    const place = hash & (this.half - 1);
    return parts[place < this.divided ? hash & (2 * this.half - 1) : place] as Map<string, Cell<T>>;
  }

  private divideNext(): void {
    const { parts, divided, half } = this;
    const part = parts[divided] as Map<string, Cell<T>>;
    const [stays, goes] = [new Map<string, Cell<T>>(), new Map<string, Cell<T>>()];
    for (const [key, cell] of part) ((hashOf(key) & half) === 0 ? stays : goes).set(key, cell);
    parts[divided] = stays;
    parts.push(goes);
    this.divided += 1;
    if (this.divided < half) return;
    this.half *= 2;
    this.divided = 0;
  }
}

/** FNV-1a, with its upper bits mixed into the lower ones. */
function hashOf(key: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < key.length; at++) hash = Math.imul(hash ^ key.charCodeAt(at), 0x01000193);
  return hash ^ (hash >>> 15);
}
