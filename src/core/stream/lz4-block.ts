import { LogError } from "../base/errors.ts";

/** Far more than DistributedLog's writers put into one entry. */
const decompressedBytesMax = 8 * 1_048_576;
const shortestMatch = 4;
/** A four-bit length with this value continues in the following bytes. */
const lengthContinues = 15;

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
 * @param length the decompressed size. @throws LogError malformed-frame.
 */
export function decompressLz4(compressed: Uint8Array, length: number): Uint8Array {
  const broken = new LogError("malformed-frame", `not an LZ4 block that decompresses to ${length} bytes`);
  if (length > decompressedBytesMax) throw broken;
  const out = new Uint8Array(length);
  let [from, to] = [0, 0];
  const lengthOf = (bits: number): number => {
    let total = bits;
    for (let more = bits === lengthContinues ? 255 : 0; more === 255; total += more) {
      more = compressed[from++] ?? -1;
      if (more < 0) throw broken;
    }
    return total;
  };
  while (from < compressed.length) {
    const token = compressed[from++] ?? 0;
    const literalBytes = lengthOf(token >>> 4);
    if (literalBytes > compressed.length - from || literalBytes > length - to) throw broken;
    out.set(compressed.subarray(from, from + literalBytes), to);
    from += literalBytes;
    to += literalBytes;
    if (from === compressed.length) break;
    const distance = (compressed[from] ?? 0) | ((compressed[from + 1] ?? 0) << 8);
    from += 2;
    const matchBytes = lengthOf(token & 15) + shortestMatch;
    if (distance === 0 || distance > to || matchBytes > length - to) throw broken;
    // Copy byte by byte, because a match may overlap its own output.
    for (let at = 0; at < matchBytes; at++, to++) out[to] = out[to - distance] ?? 0;
  }
  if (to !== length) throw broken;
  return out;
}
