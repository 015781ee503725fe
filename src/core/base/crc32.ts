import { type CrcUpdate, crcTables, providedCrcBytesMin } from "./crc-common.ts";

/**
 * CRC32 (IEEE 802.3), four bytes per iteration.
 * Source: RFC 1952 section 8; check value of "123456789" is 0xcbf43926.
 */
export const crc32Polynomial = 0xedb88320;
const table: Int32Array = crcTables(crc32Polynomial);

let provided: CrcUpdate | undefined;

/** Installs a faster implementation from the host, for long inputs. It must return the same values. */
export function provideCrc32(faster: CrcUpdate | undefined): void {
  provided = faster;
}

/**
 * @param seed the CRC of the bytes before; 0 to begin.
 * @returns an unsigned 32-bit number.
 */
export function crc32(bytes: Uint8Array, start = 0, end: number = bytes.length, seed = 0): number {
  if (provided !== undefined && end - start >= providedCrcBytesMin)
    return ~provided(~seed, bytes, start, end) >>> 0;
  let c = ~seed;
  let i = start;
  for (const quads = end - 3; i < quads; i += 4) {
    c =
      (table[0x300 + ((bytes[i] as number) ^ (c & 255))] as number) ^
      (table[0x200 + ((bytes[i + 1] as number) ^ ((c >>> 8) & 255))] as number) ^
      (table[0x100 + ((bytes[i + 2] as number) ^ ((c >>> 16) & 255))] as number) ^
      (table[(bytes[i + 3] as number) ^ (c >>> 24)] as number);
  }
  for (; i < end; i++) c = (table[((bytes[i] as number) ^ c) & 255] as number) ^ (c >>> 8);
  return ~c >>> 0;
}
