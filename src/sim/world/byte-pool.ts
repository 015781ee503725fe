import { concatBytes, SlabAllocator } from "../../core/base/bytes.ts";

const blockBytes = 16 * 1_024;
const pooledBytesMax = 2 * 1_024;
/** V8 keeps shorter arrays on its heap, where they are cheap. */
const pooledBytesMin = 65;

/** Copies bytes into shared blocks: a buffer of its own costs more than the copy. Each run has its own pools. */
export class BytePool {
  private readonly slab = new SlabAllocator(blockBytes);

  copy(bytes: Uint8Array, from: number, to: number): Uint8Array {
    if (to - from < pooledBytesMin || to - from > pooledBytesMax) return bytes.slice(from, to);
    const copy = this.allocate(to - from);
    copy.set(bytes.subarray(from, to));
    return copy;
  }

  concat(parts: readonly Uint8Array[]): Uint8Array {
    let length = 0;
    for (const part of parts) length += part.length;
    if (length > pooledBytesMax) return concatBytes(parts);
    const joined = this.allocate(length);
    let at = 0;
    for (const part of parts) {
      joined.set(part, at);
      at += part.length;
    }
    return joined;
  }

  /** Aligned like a buffer of its own. */
  private allocate(length: number): Uint8Array {
    const at = this.slab.take((length + 7) & ~7);
    return this.slab.block.subarray(at, at + length);
  }
}
