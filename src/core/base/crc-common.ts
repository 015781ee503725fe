/** What CRC32 and CRC32C have in common. */

/** @returns the register after the bytes in [start, end). */
export type CrcUpdate = (register: number, bytes: Uint8Array, start: number, end: number) => number;

/** Below this size, the overhead of calling the host's implementation outweighs its gain. */
export const providedCrcBytesMin = 384;

/**
 * The tables for slicing-by-16, in one array, which the engine indexes faster than separate ones.
 * @param polynomial in reflected form.
 */
export function crcTables(polynomial: number): Int32Array {
  const all = new Int32Array(16 * 256);
  for (let n = 0; n < 256; n++) {
    let c = n;
    for (let k = 0; k < 8; k++) c = c & 1 ? (c >>> 1) ^ polynomial : c >>> 1;
    all[n] = c;
  }
  for (let n = 256; n < all.length; n++) {
    const c = all[n - 256] as number;
    all[n] = (c >>> 8) ^ (all[c & 255] as number);
  }
  return all;
}
