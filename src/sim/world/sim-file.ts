import { Chunks, chunkBytes } from "./chunks.ts";
import type { Contents } from "./contents.ts";
import { CorruptBytes, sectorBytes } from "./corrupt-bytes.ts";
import type { Site } from "./decisions.ts";

const sectorsPerChunk = chunkBytes / sectorBytes;
const zeroSector = new Uint8Array(sectorBytes);
/** Stamp of a write that has not completed. No sync covers it. */
const pending = Number.POSITIVE_INFINITY;
/** Stamp of a sector that a failed sync marked clean. NaN is below no mark, so no later sync covers it. */
const lost = Number.NaN;

/** Shared by all sectors without intermediate contents. Never modified. */
const noContents: Sector["between"] = [];
/** Shared by all fully synced files. Never modified. */
const noSectors: Map<number, Sector> = new Map();
const noLengths: PendingLength[] = [];

/** A length that the file may have after a crash. */
interface PendingLength {
  stamp: number;
  readonly length: number;
}

/** A dirty sector's earlier contents. Any of them may be what remains after a crash. */
interface Sector {
  /** The last content that is known to be durable. */
  durable: Uint8Array;
  /**
   * Later contents that were overwritten before a sync covered them, oldest first. A sync in flight may still
   * make one durable.
   */
  between: { stamp: number; readonly writer: number; readonly bytes: Uint8Array }[];
  /** The disk's completion counter when the latest write completed. Infinity until then. */
  stamp: number;
  writer: number;
}

/**
 * The content of one file: what processes see (the page cache) and, for each dirty sector, what is durable.
 * Sparse: ranges that only ever held zeros use no memory.
 */
export class SimFile {
  readonly id: number;
  length = 0;
  /** Incremented on every change of the content. */
  version = 0;
  /** The durable length, and the lengths that were set since. */
  durableLength = 0;
  private lengths = noLengths;
  private readonly chunks: Chunks;
  private dirty = noSectors;
  private syncs = 0;
  /** The end of the last write, not counting zeros written to unallocated chunks. */
  private writtenEnd = 0;
  private corruption: CorruptBytes | undefined;
  /** What each sector held before its latest write. Kept only for stale reads. */
  private readonly older: Map<number, Uint8Array> | undefined;

  /** @param keepsOlder whether reads may be stale. */
  constructor(id: number, contents: Contents, keepsOlder: boolean) {
    this.id = id;
    this.chunks = new Chunks(contents);
    this.older = keepsOlder ? new Map() : undefined;
  }

  get dirtySectors(): number {
    return this.dirty.size;
  }

  /** Whether a power loss would leave the content and the length unchanged. */
  get isDurable(): boolean {
    return this.dirty.size === 0 && this.lengths.length === 0;
  }

  /** The number of allocated chunks. */
  get chunkCount(): number {
    return this.chunks.count;
  }

  /** The number of chunks that have not been deduplicated. */
  get unpackedChunkCount(): number {
    return this.chunks.unpackedCount;
  }

  /** The highest offset written, not counting zeros written to unallocated chunks. */
  get end(): number {
    return this.writtenEnd;
  }

  /** Returns a snapshot of up to `length` bytes from `offset`. The caller must not modify it. */
  read(offset: number, length: number): Uint8Array {
    return this.chunks.view(offset, Math.max(offset, Math.min(offset + length, this.length)));
  }

  /** Like `read`, but returns what is left if no unsynced write survives. */
  readDurable(offset: number, length: number): Uint8Array {
    const cached = this.read(offset, Math.min(length, this.durableLength - offset));
    if (this.isClean(offset, offset + cached.length)) return cached;
    return cached.map(
      (byte, at) =>
        this.dirty.get(Math.floor((offset + at) / sectorBytes))?.durable[(offset + at) % sectorBytes] ?? byte,
    );
  }

  /** Whether the bytes in [from, to) are on the disk, even if other bytes of their sectors are not. */
  isSynced(from: number, to: number): boolean {
    if (Math.min(to, this.length) > this.durableLength) return false;
    for (const [n, { durable }] of this.dirty) {
      const start = n * sectorBytes;
      if (start >= to || start + sectorBytes <= from) continue;
      const cached = this.sectorBytes(n);
      for (let at = Math.max(0, from - start); at < Math.min(sectorBytes, to - start); at++)
        if (cached[at] !== durable[at]) return false;
    }
    return true;
  }

  /** Whether [from, to) has no dirty sector. */
  isClean(from: number, to: number): boolean {
    if (this.dirty.size === 0) return true;
    for (let n = Math.floor(from / sectorBytes); n * sectorBytes < to; n++)
      if (this.dirty.has(n)) return false;
    return true;
  }

  /** Whether a write or a sync is in flight. */
  get isBusy(): boolean {
    return this.syncs > 0 || [...this.dirty.values()].some(({ stamp }) => stamp === pending);
  }

  /** What a sector held before its latest write, or undefined if unknown. */
  olderSector(n: number): Uint8Array | undefined {
    return this.older?.get(n);
  }

  /** Positions whose content differs from what was last written there. */
  corruptPositions(): readonly number[] {
    return this.corruption?.positions() ?? [];
  }

  /** Silently corrupts data on the disk. The sectors must be clean. */
  corrupt(offset: number, bytes: Uint8Array): void {
    const end = Math.min(offset + bytes.length, this.length);
    this.version += 1;
    if (end > this.writtenEnd) this.writtenEnd = end;
    this.corruption ??= new CorruptBytes();
    for (let position = offset; position < end; position++) {
      const chunk = this.chunks.writable(Math.floor(position / chunkBytes));
      const at = position % chunkBytes;
      const value = bytes[position - offset] as number;
      this.corruption.changed(position, chunk[at] as number, value);
      chunk[at] = value;
    }
  }

  /** Writes to the page cache. `writer` identifies the operation until `completed` is called. */
  write(offset: number, parts: readonly Uint8Array[], writer: number): void {
    let position = offset;
    this.version += 1;
    for (const part of parts) {
      this.put(position, part, writer);
      position += part.length;
    }
    if (position > this.length) this.setLength(position);
  }

  /** The write of [offset, offset + length) has completed. Syncs submitted from now on cover it. */
  completed(offset: number, length: number, writer: number, stamp: number): void {
    this.sectorsCompleted(offset, length, writer, stamp);
    for (const entry of this.lengths)
      if (entry.stamp === pending && entry.length <= offset + length) entry.stamp = stamp;
  }

  /** A write that completes immediately. Its cost does not grow with the number of unsynced appends. */
  writeNow(offset: number, bytes: Uint8Array, stamp: number): void {
    this.write(offset, [bytes], stamp);
    this.sectorsCompleted(offset, bytes.length, stamp, stamp);
    this.lengthCompleted(stamp);
  }

  truncate(length: number, writer: number, stamp: number): void {
    this.version += 1;
    if (length < this.length) {
      const first = Math.floor(length / chunkBytes);
      const last = Math.floor((this.length - 1) / chunkBytes);
      for (let n = first; n <= last; n++) {
        if (!this.chunks.has(n)) continue;
        const start = Math.max(length, n * chunkBytes);
        const end = Math.min(this.length, (n + 1) * chunkBytes);
        this.put(start, new Uint8Array(end - start), writer);
        this.completed(start, end - start, writer, stamp);
      }
    }
    if (length !== this.length) this.setLength(length);
    this.lengthCompleted(stamp);
  }

  onSyncStarted(): void {
    this.syncs += 1;
  }

  /** A sync of [from, to) has completed. It was submitted when the disk's completion counter was `mark`. */
  syncDone(mark: number, ok: boolean, from = 0, to: number = Number.POSITIVE_INFINITY): void {
    this.syncs -= 1;
    for (const [n, sector] of this.dirty) {
      if ((n + 1) * sectorBytes <= from || n * sectorBytes >= to) continue;
      if (!ok) {
        // The kernel marks these pages clean although they are not on the disk, so no later sync writes them.
        if (sector.stamp <= mark) sector.stamp = lost;
      } else if (sector.stamp <= mark) {
        this.dirty.delete(n);
        this.corruption?.settled(n);
      } else settle(sector, mark);
    }
    if (this.dirty.size === 0) this.dirty = noSectors;
    if (ok) this.settleLengths(mark);
  }

  /**
   * The process was killed. The page cache survives, and the next process's sync covers what is left in it.
   */
  onProcessExit(): void {
    this.syncs = 0;
    for (const sector of this.dirty.values()) {
      // The pages of a failed sync stay lost. Writes that were in flight are in the page cache.
      if (sector.stamp === pending) sector.stamp = 0;
      sector.between = noContents;
    }
    for (const entry of this.lengths) if (entry.stamp === pending) entry.stamp = 0;
  }

  /**
   * The machine lost power. Each unsynced sector, and the length, reverts to its durable value unless
   * `survive` keeps a later one.
   */
  powerLoss(survive: Site, nextKey: () => number, probability: number): void {
    this.version += 1;
    for (const [n, sector] of this.dirty) {
      const contents = [sector.durable, ...sector.between.map((old) => old.bytes), this.sectorBytes(n)];
      const kept = survive.value(nextKey(), probability, contents.length - 1);
      const bytes = contents[Math.min(kept, contents.length - 1)] as Uint8Array;
      this.restore(n, bytes);
      this.corruption?.restored(n, bytes);
    }
    this.dirty = noSectors;
    this.syncs = 0;
    const { lengths } = this;
    const kept = lengths.length > 0 ? survive.value(nextKey(), probability, lengths.length) : 0;
    const length = lengths[Math.min(kept, lengths.length) - 1]?.length ?? this.durableLength;
    this.chunks.truncate(length);
    this.length = length;
    this.durableLength = length;
    this.lengths = noLengths;
  }

  /** Flips one bit on the disk. */
  flip(bit: number): void {
    const position = Math.floor(bit / 8);
    const [byte = 0] = this.read(position, 1);
    this.corrupt(position, Uint8Array.of(byte ^ (1 << (bit % 8))));
  }

  private settleLengths(mark: number): void {
    let durableAt = -1;
    this.lengths.forEach((entry, i) => {
      if (entry.stamp <= mark) durableAt = i;
    });
    if (durableAt < 0) return;
    this.durableLength = (this.lengths[durableAt] as PendingLength).length;
    this.lengths = durableAt + 1 === this.lengths.length ? noLengths : this.lengths.slice(durableAt + 1);
  }

  private lengthCompleted(stamp: number): void {
    const newest = this.lengths[this.lengths.length - 1];
    if (newest !== undefined && newest.stamp === pending) newest.stamp = stamp;
  }

  private sectorsCompleted(offset: number, length: number, writer: number, stamp: number): void {
    const last = Math.floor((offset + length - 1) / sectorBytes);
    for (let n = Math.floor(offset / sectorBytes); n <= last; n++) {
      const sector = this.dirty.get(n);
      if (sector !== undefined) this.sectorCompleted(sector, writer, stamp);
    }
  }

  private sectorCompleted(sector: Sector, writer: number, stamp: number): void {
    if (sector.writer === writer) {
      sector.stamp = stamp;
      // Future syncs cover this content, so earlier contents matter only to syncs in flight.
      if (this.syncs === 0) sector.between = noContents;
      return;
    }
    for (const old of sector.between) if (old.writer === writer) old.stamp = stamp;
  }

  private setLength(length: number): void {
    this.length = length;
    if (this.lengths === noLengths) this.lengths = [];
    this.lengths.push({ stamp: pending, length });
  }

  private put(offset: number, part: Uint8Array, writer: number): void {
    let at = 0;
    while (at < part.length) {
      const position = offset + at;
      const index = Math.floor(position / chunkBytes);
      const within = position % chunkBytes;
      const size = Math.min(chunkBytes - within, part.length - at);
      if (this.chunks.has(index) || !allZero(part, at, at + size)) {
        this.markDirty(position, size, writer);
        this.corruption?.overwritten(position, part.subarray(at, at + size));
        copy(part, at, this.chunks.writable(index), within, size);
        this.chunks.written(index, within, within + size);
        if (position + size > this.writtenEnd) this.writtenEnd = position + size;
      }
      at += size;
    }
  }

  private markDirty(position: number, size: number, writer: number): void {
    const last = Math.floor((position + size - 1) / sectorBytes);
    if (this.dirty === noSectors) this.dirty = new Map();
    for (let n = Math.floor(position / sectorBytes); n <= last; n++) {
      const sector = this.dirty.get(n);
      const bytes = this.sectorBytes(n);
      this.older?.set(n, bytes);
      if (sector === undefined) {
        this.dirty.set(n, { durable: bytes, between: noContents, stamp: pending, writer });
        continue;
      }
      const old = { stamp: sector.stamp, writer: sector.writer, bytes };
      if (sector.between.length === 0) sector.between = [old];
      else sector.between.push(old);
      sector.stamp = pending;
      sector.writer = writer;
    }
  }

  private sectorBytes(n: number): Uint8Array {
    // Most writes to a log are appends, so most old contents are zeros and can be shared.
    if (n * sectorBytes >= this.writtenEnd) return zeroSector;
    return this.chunks.view(n * sectorBytes, (n + 1) * sectorBytes);
  }

  private restore(n: number, bytes: Uint8Array): void {
    this.chunks.writable(Math.floor(n / sectorsPerChunk)).set(bytes, (n % sectorsPerChunk) * sectorBytes);
  }
}

/** A sync covered an older content of the sector, which is now durable. */
function settle(sector: Sector, mark: number): void {
  let covered = -1;
  sector.between.forEach((old, i) => {
    if (old.stamp <= mark) covered = i;
  });
  if (covered < 0) return;
  sector.durable = (sector.between[covered] as { bytes: Uint8Array }).bytes;
  sector.between = sector.between.slice(covered + 1);
}

function copy(from: Uint8Array, start: number, to: Uint8Array, at: number, size: number): void {
  if (size < 48) for (let i = 0; i < size; i++) to[at + i] = from[start + i] as number;
  else to.set(size === from.length ? from : from.subarray(start, start + size), at);
}

/** Unrolled, because servers preallocate their files with megabytes of zeros. The length is a multiple of 4. */
function allWordsZero(words: Int32Array): boolean {
  for (let w = 0, { length } = words; w < length; w += 4) {
    const bits =
      (words[w] as number) | (words[w + 1] as number) | (words[w + 2] as number) | (words[w + 3] as number);
    if (bits !== 0) return false;
  }
  return true;
}

export function allZero(bytes: Uint8Array, start: number, end: number): boolean {
  if (bytes[start] !== 0 || bytes[end - 1] !== 0) return false;
  let i = start;
  if (end - start >= 4_096) {
    while ((bytes.byteOffset + i) % 4 !== 0) if (bytes[i++] !== 0) return false;
    const words = new Int32Array(bytes.buffer, bytes.byteOffset + i, ((end - i) >> 4) << 2);
    if (!allWordsZero(words)) return false;
    i += words.length * 4;
  }
  for (; i < end; i++) if (bytes[i] !== 0) return false;
  return true;
}
