import { getU32, putU32 } from "../../base/bytes.ts";
import { Arena } from "./arena.ts";
import { encodePath, isSame, type Span } from "./path-bytes.ts";
import { Rows } from "./rows.ts";

/** Slots are numbered from 1. */
export const noSlot = 0;
/** `next` links the slots of one bucket, or the free slots. */
const [hashColumn, nextColumn] = [0, 1];

interface Lookup {
  path: string | undefined;
  slot: number;
}

/**
 * A hash table from a path in UTF-8 to a value of bytes, outside the JavaScript heap. Each entry has a slot, a
 * small number that stays the same until the entry is deleted.
 *
 * It uses linear hashing: each insertion splits at most one bucket, so there is never a pause to rehash.
 */
export class PathTable {
  /** A record is the path's length, the path and the value. */
  private readonly arena = new Arena();
  private readonly slots = new Rows(2);
  private readonly buckets = new Rows(1);
  /** The largest power of two that does not exceed the number of buckets. */
  private round = 1;
  private firstFree = noSlot;
  private size = 0;
  private readonly recent: [Lookup, Lookup] = [
    { path: undefined, slot: noSlot },
    { path: undefined, slot: noSlot },
  ];

  constructor() {
    this.slots.add();
    this.buckets.add();
  }

  get allocatedBytes(): number {
    return this.arena.allocatedBytes;
  }

  /** @returns `noSlot` if there is no such entry. */
  find(path: Span): number {
    const { slots } = this;
    const hash = hashOf(path);
    let slot = this.buckets.get(this.bucketOf(hash), 0);
    while (slot !== noSlot && !(slots.get(slot, hashColumn) === hash && isSame(this.pathOf(slot), path)))
      slot = slots.get(slot, nextColumn);
    return slot;
  }

  /** `find` for a path as text. A write asks for the same two paths many times, so those are remembered. */
  findText(path: string): number {
    const { recent } = this;
    const [first, second] = [recent[0], recent[1]];
    if (path === first.path) return first.slot;
    if (path !== second.path) {
      second.path = path;
      second.slot = this.find(encodePath(path));
    }
    recent[0] = second;
    recent[1] = first;
    return second.slot;
  }

  /** Adds an entry for a new path, with a value of zeros. @returns its slot. */
  add(path: Span, valueBytes: number): number {
    const { slots } = this;
    const slot = this.firstFree === noSlot ? slots.add() : this.firstFree;
    this.firstFree = slots.get(slot, nextColumn);
    slots.set(slot, hashColumn, hashOf(path));
    this.addToBucket(slot);
    this.allocate(slot, path, valueBytes);
    this.size += 1;
    this.forget(noSlot);
    if (this.size > this.buckets.length) this.splitBucket();
    return slot;
  }

  /** Gives an entry a new value of zeros. Views of the previous value stay valid. */
  replace(slot: number, valueBytes: number): void {
    const path = this.pathOf(slot);
    this.arena.release(slot);
    this.allocate(slot, path, valueBytes);
  }

  delete(slot: number): void {
    const { slots, buckets } = this;
    const bucket = this.bucketOf(slots.get(slot, hashColumn));
    const next = slots.get(slot, nextColumn);
    let before = buckets.get(bucket, 0);
    if (before === slot) buckets.set(bucket, 0, next);
    else {
      while (slots.get(before, nextColumn) !== slot) before = slots.get(before, nextColumn);
      slots.set(before, nextColumn, next);
    }
    slots.set(slot, nextColumn, this.firstFree);
    this.firstFree = slot;
    this.size -= 1;
    this.forget(slot);
    this.arena.release(slot);
    this.arena.compact();
  }

  /** The entry's path. Its value begins at `end` in the same bytes, until the table next changes. */
  pathOf(slot: number): Span {
    const bytes = this.arena.bytesOf(slot);
    const start = this.arena.offsetOf(slot) + 4;
    return { bytes, start, end: start + getU32(bytes, start - 4) };
  }

  private forget(slot: number): void {
    for (const lookup of this.recent) if (lookup.slot === slot) lookup.path = undefined;
  }

  private allocate(slot: number, { bytes, start, end }: Span, valueBytes: number): void {
    const { arena } = this;
    arena.allocate(slot, 4 + end - start + valueBytes);
    const block = arena.bytesOf(slot);
    const at = arena.offsetOf(slot);
    putU32(block, at, end - start);
    for (let from = start, to = at + 4; from < end; from++, to++) block[to] = bytes[from] as number;
    arena.compact();
  }

  private bucketOf(hash: number): number {
    const bucket = hash & (2 * this.round - 1);
    return bucket < this.buckets.length ? bucket : bucket - this.round;
  }

  private addToBucket(slot: number): void {
    const bucket = this.bucketOf(this.slots.get(slot, hashColumn));
    this.slots.set(slot, nextColumn, this.buckets.get(bucket, 0));
    this.buckets.set(bucket, 0, slot);
  }

  private splitBucket(): void {
    const { buckets } = this;
    const split = buckets.add() - this.round;
    let slot = buckets.get(split, 0);
    buckets.set(split, 0, noSlot);
    while (slot !== noSlot) {
      const next = this.slots.get(slot, nextColumn);
      this.addToBucket(slot);
      slot = next;
    }
    if (buckets.length === 2 * this.round) this.round *= 2;
  }
}

/** FNV-1a, with a final mix because buckets are chosen by the low bits. */
function hashOf({ bytes, start, end }: Span): number {
  let hash = 0x811c9dc5 | 0;
  for (let at = start; at < end; at++) hash = Math.imul(hash ^ (bytes[at] as number), 0x01000193);
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  return (hash ^ (hash >>> 13)) >> 1;
}
