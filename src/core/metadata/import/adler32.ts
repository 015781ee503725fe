const modulus = 65_521;
/** The sums stay below 2^31 for this many bytes without a reduction. */
const runBytes = 3_800;

/**
 * Adler-32 (RFC 1950), the checksum of Apache ZooKeeper's files.
 * @param seed the checksum of the bytes before; 1 to begin.
 */
export function adler32(bytes: Uint8Array, start = 0, end: number = bytes.length, seed = 1): number {
  let low = seed & 0xffff;
  let high = seed >>> 16;
  for (let at = start; at < end;) {
    for (const stop = Math.min(at + runBytes, end); at < stop; at++) {
      low += bytes[at] as number;
      high += low;
    }
    low %= modulus;
    high %= modulus;
  }
  return ((high << 16) | low) >>> 0;
}
