import { LogError } from "./errors.ts";

/** Far more than DistributedLog's writers put into one entry. */
const decompressedBytesMax = 8 * 1_048_576;
const shortestMatch = 4;
/** A four-bit length with this value continues in the following bytes. */
const lengthContinues = 15;
/** One byte of a block yields at most this many. */
const expansionMax = 255;
const expansionUsual = 16;
const frameMagic = 0x184d_2204;
/** Without its last four bits, which are arbitrary. */
const skippableMagic = 0x184d_2a5;
const frameFlags = { dictionary: 1, contentChecksum: 4, contentSize: 8, blockChecksums: 16 } as const;

/**
 * Decompresses an LZ4 block: sequences of literals, each followed by a match in the earlier output.
 *
 * ```
 * sequence   token 1 | more literal length | literals | offset 2, little-endian | more match length
 * token      literal length in 4 bits, match length - 4 in 4 bits
 * ```
 *
 * The last sequence ends after its literals. Source: LZ4 block format.
 *
 * @param start where to write. A match may refer to the output before it.
 * @returns the end of the output; undefined if the block is malformed or does not fit.
 */
function decodeBlock(compressed: Uint8Array, out: Uint8Array, start: number): number | undefined {
  const { length } = out;
  let [from, to] = [0, start];
  const lengthOf = (bits: number): number => {
    let total = bits;
    for (let more = bits === lengthContinues ? 255 : 0; more === 255; total += more) {
      more = compressed[from++] ?? -1;
      if (more < 0) return Number.POSITIVE_INFINITY;
    }
    return total;
  };
  while (from < compressed.length) {
    const token = compressed[from++] ?? 0;
    const literalBytes = lengthOf(token >>> 4);
    if (literalBytes > compressed.length - from || literalBytes > length - to) return undefined;
    out.set(compressed.subarray(from, from + literalBytes), to);
    from += literalBytes;
    to += literalBytes;
    if (from === compressed.length) break;
    const distance = (compressed[from] ?? 0) | ((compressed[from + 1] ?? 0) << 8);
    from += 2;
    const matchBytes = lengthOf(token & 15) + shortestMatch;
    if (distance === 0 || distance > to || matchBytes > length - to) return undefined;
    // Copy byte by byte, because a match may overlap its own output.
    for (let at = 0; at < matchBytes; at++, to++) out[to] = out[to - distance] ?? 0;
  }
  return from === compressed.length ? to : undefined;
}

/** Decompresses one block. @param length the decompressed size. @throws LogError malformed-frame. */
export function decompressLz4(compressed: Uint8Array, length: number): Uint8Array {
  const out = new Uint8Array(Math.min(length, decompressedBytesMax));
  if (decodeBlock(compressed, out, 0) === length) return out;
  throw new LogError("malformed-frame", `not an LZ4 block that decompresses to ${length} bytes`);
}

/**
 * Decompresses a sequence of frames. It skips their checksums, because the log has its own.
 *
 * ```
 * frame   magic 4 | flags 1 | block size 1 | [content size 8] | checksum 1 | blocks | 0 in 4 | [checksum 4]
 * block   length 4, with the top bit set if it is not compressed | data | [checksum 4]
 * ```
 *
 * Source: LZ4 frame format.
 * @returns undefined if a frame is malformed or needs a dictionary, or the result exceeds `bytesMax`.
 */
export function decompressLz4Frames(frames: Uint8Array, bytesMax: number): Uint8Array | undefined {
  // A frame need not state its size, so try a buffer for the usual ratio first.
  const within = (ratio: number) =>
    decodeFrames(frames, new Uint8Array(Math.min(bytesMax, frames.length * ratio)));
  return within(expansionUsual) ?? within(expansionMax);
}

function decodeFrames(frames: Uint8Array, out: Uint8Array): Uint8Array | undefined {
  const view = new DataView(frames.buffer, frames.byteOffset, frames.length);
  let [from, to] = [0, 0];
  const nextWord = (): number => {
    from += 4;
    return from > frames.length ? 0 : view.getUint32(from - 4, true);
  };
  while (from < frames.length) {
    const magic = nextWord();
    if (magic >>> 4 === skippableMagic) {
      const skipped = nextWord();
      from += skipped;
      continue;
    }
    const flags = frames[from] ?? 0;
    const has = (flag: number): boolean => (flags & flag) !== 0;
    if (magic !== frameMagic || flags >>> 6 !== 1 || has(frameFlags.dictionary)) return undefined;
    from += has(frameFlags.contentSize) ? 11 : 3;
    for (let header = nextWord(); header !== 0; header = nextWord()) {
      const length = header & 0x7fff_ffff;
      const isCompressed = length === header;
      const block = frames.subarray(from, from + length);
      const end = isCompressed ? decodeBlock(block, out, to) : to + length;
      if (end === undefined || end > out.length) return undefined;
      if (!isCompressed) out.set(block, to);
      to = end;
      from += length + (has(frameFlags.blockChecksums) ? 4 : 0);
    }
    if (has(frameFlags.contentChecksum)) from += 4;
  }
  return from === frames.length ? out.slice(0, to) : undefined;
}
