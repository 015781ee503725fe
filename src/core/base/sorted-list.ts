import { assert } from "./assert.ts";

/** The first index of a sorted array whose item is not before the wanted position. */
function lowerBound<T>(items: readonly T[], isBefore: (item: T) => boolean): number {
  let [low, high] = [0, items.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isBefore(items[middle] as T)) low = middle + 1;
    else high = middle;
  }
  return low;
}

/**
 * Distinct items in order. A change moves one chunk, so it takes microseconds with millions of items. A position is
 * given as a predicate, which must hold for exactly the items before it.
 */
export class SortedList<T> {
  size = 0;
  /** No chunk is empty or longer than `chunkMax`, and their concatenation is sorted. */
  private chunks: T[][] = [];
  private readonly compare: (a: T, b: T) => number;
  private readonly chunkMax: number;

  constructor(compare: (a: T, b: T) => number, chunkMax = 512) {
    this.compare = compare;
    this.chunkMax = chunkMax;
  }

  private chunkAt(isBefore: (item: T) => boolean): number {
    return lowerBound(this.chunks, (chunk) => isBefore(chunk[chunk.length - 1] as T));
  }

  add(item: T): void {
    const isBefore = (other: T): boolean => this.compare(other, item) < 0;
    const at = Math.min(this.chunkAt(isBefore), this.chunks.length - 1);
    const chunk = this.chunks[at];
    this.size += 1;
    if (chunk === undefined) return void this.chunks.push([item]);
    chunk.splice(lowerBound(chunk, isBefore), 0, item);
    if (chunk.length > this.chunkMax) this.chunks.splice(at + 1, 0, chunk.splice(chunk.length >>> 1));
  }

  /** Fills an empty list, much faster than `add`. It sorts the array. */
  fill(items: T[]): void {
    assert(this.size === 0, "only an empty list is filled");
    items.sort(this.compare);
    for (let at = 0; at < items.length; at += this.chunkMax)
      this.chunks.push(items.slice(at, at + this.chunkMax));
    this.size = items.length;
  }

  /** @param item must be in the list. */
  delete(item: T): void {
    const isBefore = (other: T): boolean => this.compare(other, item) < 0;
    const at = this.chunkAt(isBefore);
    const chunk = this.chunks[at] ?? [];
    const [removed] = chunk.splice(lowerBound(chunk, isBefore), 1);
    assert(removed === item, "only an item of a list is deleted from it");
    this.size -= 1;
    if (chunk.length === 0) this.chunks.splice(at, 1);
    else this.mergeIfShort(at);
    this.mergeIfShort(at - 1);
  }

  /** Keeps the chunks few, however thinly the remaining items are spread. */
  private mergeIfShort(at: number): void {
    const [left, right] = [this.chunks[at], this.chunks[at + 1]];
    if (left !== undefined && right !== undefined && left.length + right.length <= this.chunkMax / 2)
      this.chunks.splice(at, 2, left.concat(right));
  }

  /** One pass, which is faster than `delete` for a large share of the items. */
  deleteAll(isDeleted: (item: T) => boolean): void {
    this.chunks = this.chunks
      .map((chunk) => chunk.filter((item) => !isDeleted(item)))
      .filter(({ length }) => length > 0);
    this.size = this.chunks.reduce((sum, { length }) => sum + length, 0);
  }

  /** The item at a position. */
  first(isBefore: (item: T) => boolean): T | undefined {
    const chunk = this.chunks[this.chunkAt(isBefore)];
    return chunk?.[lowerBound(chunk, isBefore)];
  }

  /** The item that has this many before it. */
  at(index: number): T | undefined {
    let left = index;
    for (const chunk of this.chunks) {
      if (left < chunk.length) return chunk[left];
      left -= chunk.length;
    }
    return undefined;
  }

  /** The number of items before a position. */
  count(isBefore: (item: T) => boolean): number {
    const end = this.chunkAt(isBefore);
    let count = lowerBound(this.chunks[end] ?? [], isBefore);
    for (let at = 0; at < end; at++) count += (this.chunks[at] as T[]).length;
    return count;
  }

  /** The items from a position on. The list must not change during the iteration. */
  *from(isBefore: (item: T) => boolean = () => false): Generator<T, undefined> {
    const start = this.chunkAt(isBefore);
    for (let at = start; at < this.chunks.length; at++) {
      const chunk = this.chunks[at] as T[];
      for (let next = at === start ? lowerBound(chunk, isBefore) : 0; next < chunk.length; next++)
        yield chunk[next] as T;
    }
  }
}
