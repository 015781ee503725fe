import { ByteReader, putU32, putU64 } from "../../../base/bytes.ts";
import type { QueueEntry } from "../../index/run-builder.ts";
import { checkExpired } from "../invariants.ts";

export const recordBytes = 24;
const sizeMin = 16;

interface Columns {
  readonly commitLogOffsets: Float64Array;
  readonly times: Float64Array;
  readonly tags: Uint32Array;
  readonly orders: Uint32Array;
}

const columnsOf = (size: number): Columns => ({
  commitLogOffsets: new Float64Array(size),
  times: new Float64Array(size),
  tags: new Uint32Array(size),
  orders: new Uint32Array(size),
});

/**
 * The index of one queue's messages, by queue offset. Entries are never overwritten, so a snapshot can keep
 * reading while it grows.
 */
export class ConsumeQueue {
  /** The offset of the oldest retained message. */
  first = 0;
  /** The offset after the last message. */
  end = 0;
  private columns: Columns = columnsOf(sizeMin);
  /** The position of the oldest message in the columns. */
  private start = 0;

  /** Drops all messages. The next one gets this offset. @param size the number of messages to expect. */
  beginAt(offset: number, size = 0): void {
    this.first = offset;
    this.end = offset;
    this.start = 0;
    this.columns = columnsOf(Math.max(sizeMin, size));
  }

  add({ commitLogOffset, storedAt, tag, order }: QueueEntry): void {
    const count = this.end - this.first;
    if (this.start + count === this.columns.commitLogOffsets.length) this.grow(count);
    const { commitLogOffsets, times, tags, orders } = this.columns;
    const at = this.start + count;
    commitLogOffsets[at] = commitLogOffset;
    // Keep times monotonic for binary search, although the clocks of successive leaders differ.
    times[at] = count === 0 ? storedAt : Math.max(storedAt, times[at - 1] ?? 0);
    tags[at] = tag;
    orders[at] = order;
    this.end += 1;
  }

  private grow(count: number): void {
    const old = this.columns;
    this.columns = columnsOf(Math.max(sizeMin, 2 * count));
    for (const name of ["commitLogOffsets", "times", "tags", "orders"] as const)
      this.columns[name].set(old[name].subarray(this.start, this.start + count));
    this.start = 0;
  }

  /** @returns undefined for an offset without a message. */
  at(offset: number): QueueEntry | undefined {
    if (!(offset >= this.first && offset < this.end)) return undefined;
    const at = this.start + offset - this.first;
    const { commitLogOffsets, times, tags, orders } = this.columns;
    return {
      commitLogOffset: commitLogOffsets[at] ?? -1,
      storedAt: times[at] ?? 0,
      tag: tags[at] ?? 0,
      order: orders[at] ?? 0,
    };
  }

  /** Binary search for the first offset that satisfies `fits`. All later offsets must satisfy it too. */
  private search(fits: (at: number) => boolean): number {
    let [low, high] = [this.first, this.end];
    while (low < high) {
      const middle = Math.floor((low + high) / 2);
      if (fits(this.start + middle - this.first)) high = middle;
      else low = middle + 1;
    }
    return low;
  }

  /** The first offset whose message was stored at or after a time. */
  offsetAt(time: number): number {
    return this.search((at) => (this.columns.times[at] ?? 0) >= time);
  }

  /** @returns the queue offset of the message at this commit log offset, or of the next one. */
  queueOffsetAt(commitLogOffset: number): number {
    return this.search((at) => (this.columns.commitLogOffsets[at] ?? 0) >= commitLogOffset);
  }

  /** Drops the messages before a commit log offset. */
  dropBefore(commitLogOffset: number): void {
    const before = { first: this.first, end: this.end };
    const first = this.queueOffsetAt(commitLogOffset);
    this.start += first - this.first;
    this.first = first;
    checkExpired(this, before);
  }

  /** Serializes the entries, `countMax` at a time. */
  save(countMax: number): Iterable<Uint8Array> {
    const { columns, start, first, end } = this;
    return records(columns, { from: start, to: start + end - first }, countMax);
  }

  /** Adds serialized entries until the queue reaches an offset. @returns the number of bytes consumed. */
  load(bytes: Uint8Array, end: number): number {
    const r = new ByteReader(bytes);
    while (this.end < end && r.remaining >= recordBytes)
      this.add({ commitLogOffset: r.u64(), storedAt: r.u64(), tag: r.u32(), order: r.u32() });
    return bytes.length - r.remaining;
  }
}

function* records(
  { commitLogOffsets, times, tags, orders }: Columns,
  { from, to }: { readonly from: number; readonly to: number },
  countMax: number,
): Generator<Uint8Array> {
  for (let next = from; next < to;) {
    const count = Math.min(countMax, to - next);
    const bytes = new Uint8Array(count * recordBytes);
    for (let at = 0; at < bytes.length; at += recordBytes, next++) {
      putU64(bytes, at, commitLogOffsets[next] ?? 0);
      putU64(bytes, at + 8, times[next] ?? 0);
      putU32(bytes, at + 16, tags[next] ?? 0);
      putU32(bytes, at + 20, orders[next] ?? 0);
    }
    yield bytes;
  }
}
