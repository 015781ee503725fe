import type { Contents, Packable } from "./contents.ts";

export const chunkBytes: number = 64 * 1_024;
/** Shorter views are copied: that is cheaper than copying the whole chunk on its next write. */
const sharedViewBytesMin = 4 * 1_024;
/**
 * Both ends of a write at least this long become deduplication boundaries: other disks may hold the same
 * bytes.
 */
const boundaryBytesMin = 4 * 1_024;
const noBoundaries: number[] = [];
const zeroChunk = new Uint8Array(chunkBytes);

/** Part of a file: either its bytes, or a list of deduplicated pieces that it may share with other disks. */
class Chunk implements Packable {
  private readonly contents: Contents;
  private bytes: Uint8Array | undefined = new Uint8Array(chunkBytes);
  private list = -1;
  /** A reader holds a view of the bytes, so the next write must copy them first. */
  private hasSharedView = false;
  private boundaries = noBoundaries;

  constructor(contents: Contents) {
    this.contents = contents;
    contents.touched(this);
  }

  get isUnpacked(): boolean {
    return this.bytes !== undefined;
  }

  /** Returns the bytes for modification. */
  writable(): Uint8Array {
    let { bytes } = this;
    if (bytes === undefined) {
      bytes = new Uint8Array(chunkBytes);
      this.contents.copy(this.list, 0, bytes, 0, chunkBytes);
      this.contents.touched(this);
    } else if (this.hasSharedView) bytes = bytes.slice();
    this.bytes = bytes;
    this.hasSharedView = false;
    return bytes;
  }

  view(from: number, to: number): Uint8Array {
    const { bytes } = this;
    if (bytes === undefined) {
      const copy = new Uint8Array(to - from);
      this.contents.copy(this.list, from, copy, 0, to - from);
      return copy;
    }
    if (to - from < sharedViewBytesMin) return this.contents.copies.copy(bytes, from, to);
    this.hasSharedView = true;
    return bytes.subarray(from, to);
  }

  copyTo(to: Uint8Array, at: number, from: number, size: number): void {
    if (this.bytes === undefined) this.contents.copy(this.list, from, to, at, size);
    else to.set(this.bytes.subarray(from, from + size), at);
  }

  addBoundary(at: number): void {
    if (this.boundaries === noBoundaries) this.boundaries = [at];
    else if (!this.boundaries.includes(at)) this.boundaries.push(at);
  }

  pack(): void {
    if (this.bytes === undefined) return;
    this.list = this.contents.store(this.bytes, this.boundaries);
    this.bytes = undefined;
    this.hasSharedView = false;
    this.boundaries = noBoundaries;
  }
}

/** The bytes of one file. Sparse: a chunk that was never written reads as zeros and uses no memory. */
export class Chunks {
  private readonly contents: Contents;
  private readonly chunks: (Chunk | undefined)[] = [];

  constructor(contents: Contents) {
    this.contents = contents;
  }

  has(index: number): boolean {
    return this.chunks[index] !== undefined;
  }

  /** The number of allocated chunks. */
  get count(): number {
    let count = 0;
    for (const chunk of this.chunks) if (chunk !== undefined) count += 1;
    return count;
  }

  /** The number of chunks that have not been deduplicated. */
  get unpackedCount(): number {
    let count = 0;
    for (const chunk of this.chunks) if (chunk?.isUnpacked === true) count += 1;
    return count;
  }

  /** Returns a snapshot of [from, to). The caller must not modify it. */
  view(from: number, to: number): Uint8Array {
    const first = Math.floor(from / chunkBytes);
    const start = first * chunkBytes;
    if (to <= start + chunkBytes) {
      const chunk = this.chunks[first];
      return chunk === undefined
        ? zeroChunk.subarray(from - start, to - start)
        : chunk.view(from - start, to - start);
    }
    const out = new Uint8Array(to - from);
    for (let at = from; at < to;) {
      const index = Math.floor(at / chunkBytes);
      const end = Math.min(to, (index + 1) * chunkBytes);
      this.chunks[index]?.copyTo(out, at - from, at % chunkBytes, end - at);
      at = end;
    }
    return out;
  }

  /** Returns the whole chunk for modification. */
  writable(index: number): Uint8Array {
    let chunk = this.chunks[index];
    if (chunk === undefined) {
      chunk = new Chunk(this.contents);
      this.chunks[index] = chunk;
    }
    return chunk.writable();
  }

  /** Records that one part of a write occupies [from, to) of an allocated chunk. */
  written(index: number, from: number, to: number): void {
    if (to - from < boundaryBytesMin) return;
    const chunk = this.chunks[index];
    chunk?.addBoundary(from);
    chunk?.addBoundary(to);
  }

  /** Zeroes everything from `length` on. */
  truncate(length: number): void {
    const first = Math.floor(length / chunkBytes);
    for (let n = first; n < this.chunks.length; n++) {
      if (this.has(n)) this.writable(n).fill(0, n === first ? length % chunkBytes : 0);
    }
  }
}
