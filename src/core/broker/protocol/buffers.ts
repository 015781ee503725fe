import { allocateSlice, SlabAllocator } from "../../base/bytes.ts";
import { kibibyte } from "../../base/units.ts";
import { borrowingUtf8 } from "../../base/utf8.ts";

/** Buffers and text for the path of every message. Allocating a buffer costs more than the rest of a send. */

const slabBytes = 32 * kibibyte;
const slab = new SlabAllocator(slabBytes);

/** Zeroed bytes that will not be kept for long: a small allocation shares its memory with its neighbors. */
export const transientBytes = (length: number): Uint8Array =>
  length > slabBytes / 8 ? new Uint8Array(length) : allocateSlice(slab, length);

export function transientCopy(bytes: Uint8Array): Uint8Array {
  const copy = transientBytes(bytes.length);
  copy.set(bytes);
  return copy;
}

/** A text in UTF-8. The result is valid only until the next call. */
export const borrowedUtf8: (text: string) => Uint8Array = borrowingUtf8();

const rememberedBytesMax = 64;
const slots = 1_024;

/**
 * Remembers recent results of a function of short byte ranges, such as the topics of consecutive messages.
 * @param decode must be pure, and its results must not be modified.
 */
export function remembering<T>(
  decode: (bytes: Uint8Array) => T,
): (bytes: Uint8Array, from: number, to: number) => T {
  const known = new Array<{ readonly key: Uint8Array; readonly value: T } | undefined>(slots).fill(undefined);
  return (bytes, from, to) => {
    if (to - from > rememberedBytesMax) return decode(bytes.subarray(from, to));
    let hash = 0;
    for (let at = from; at < to; at++) hash = (Math.imul(hash, 31) + (bytes[at] as number)) | 0;
    const slot = hash & (slots - 1);
    const last = known[slot];
    if (last !== undefined && last.key.length === to - from) {
      let at = from;
      while (at < to && bytes[at] === last.key[at - from]) at++;
      if (at === to) return last.value;
    }
    const key = new Uint8Array(bytes.subarray(from, to));
    const value = decode(key);
    known[slot] = { key, value };
    return value;
  };
}

/** As `remembering`, for a function of short texts. */
export function rememberingText<T>(compute: (text: string) => T): (text: string) => T {
  const known = new Map<string, T>();
  return (text) => {
    const last = known.get(text);
    if (last !== undefined) return last;
    if (known.size === slots) known.clear();
    const value = compute(text);
    known.set(text, value);
    return value;
  };
}
