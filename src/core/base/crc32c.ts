import { viewOf } from "./bytes.ts";
import { type CrcUpdate, crcTables, providedCrcBytesMin } from "./crc-common.ts";

/**
 * CRC32C (Castagnoli), slicing-by-16.
 * Source: RFC 3720 appendix B.4; check value of "123456789" is 0xe3069283.
 */
export const crc32cPolynomial = 0x82f63b78;
const table: Int32Array = crcTables(crc32cPolynomial);

let provided: CrcUpdate | undefined;

/** Installs a faster implementation from the host, for long inputs. It must return the same values. */
export function provideCrc32c(faster: CrcUpdate | undefined): void {
  provided = faster;
}

/**
 * @param seed the CRC of the bytes before, so that `crc32c(b, 0, n, crc32c(a))` is the CRC of a followed by b; 0 to begin.
 * @returns an unsigned 32-bit number.
 */
export function crc32c(bytes: Uint8Array, start = 0, end: number = bytes.length, seed = 0): number {
  return crcOf(crcUpdate(~seed, bytes, start, end));
}

/** The initial register. It is a signed 32-bit integer, so the engine does not box it. */
export const crcStart = -1;

/** Converts a register to the final checksum, an unsigned 32-bit number. */
export function crcOf(register: number): number {
  return ~register >>> 0;
}

/** From this size on, creating a DataView to read four bytes at a time pays off. */
const viewBytesMin = 512;

/**
 * @param view a view of `bytes`, if the caller has one.
 * @returns the register after the bytes in [start, end).
 */
export function crcUpdate(
  register: number,
  bytes: Uint8Array,
  start: number,
  end: number,
  view?: DataView,
): number {
  if (provided !== undefined && end - start >= providedCrcBytesMin)
    return provided(register, bytes, start, end);
  if (view !== undefined || end - start >= viewBytesMin)
    return updateWords(register, view ?? viewOf(bytes), start, end);
  let c = register;
  let i = start;
  const bulk = end - 15;
  for (; i < bulk; i += 16) {
    c =
      (table[0xf00 + ((bytes[i] as number) ^ (c & 255))] as number) ^
      (table[0xe00 + ((bytes[i + 1] as number) ^ ((c >>> 8) & 255))] as number) ^
      (table[0xd00 + ((bytes[i + 2] as number) ^ ((c >>> 16) & 255))] as number) ^
      (table[0xc00 + ((bytes[i + 3] as number) ^ (c >>> 24))] as number) ^
      (table[0xb00 + (bytes[i + 4] as number)] as number) ^
      (table[0xa00 + (bytes[i + 5] as number)] as number) ^
      (table[0x900 + (bytes[i + 6] as number)] as number) ^
      (table[0x800 + (bytes[i + 7] as number)] as number) ^
      (table[0x700 + (bytes[i + 8] as number)] as number) ^
      (table[0x600 + (bytes[i + 9] as number)] as number) ^
      (table[0x500 + (bytes[i + 10] as number)] as number) ^
      (table[0x400 + (bytes[i + 11] as number)] as number) ^
      (table[0x300 + (bytes[i + 12] as number)] as number) ^
      (table[0x200 + (bytes[i + 13] as number)] as number) ^
      (table[0x100 + (bytes[i + 14] as number)] as number) ^
      (table[bytes[i + 15] as number] as number);
  }
  const quads = end - 3;
  for (; i < quads; i += 4) {
    c =
      (table[0x300 + ((bytes[i] as number) ^ (c & 255))] as number) ^
      (table[0x200 + ((bytes[i + 1] as number) ^ ((c >>> 8) & 255))] as number) ^
      (table[0x100 + ((bytes[i + 2] as number) ^ ((c >>> 16) & 255))] as number) ^
      (table[(bytes[i + 3] as number) ^ (c >>> 24)] as number);
  }
  for (; i < end; i++) c = (table[((bytes[i] as number) ^ c) & 255] as number) ^ (c >>> 8);
  return c;
}

/** Loads 32-bit words instead of single bytes. */
function updateWords(register: number, view: DataView, start: number, end: number): number {
  let c = register;
  let i = start;
  const bulk = end - 15;
  for (; i < bulk; i += 16) {
    const w0 = view.getInt32(i, true) ^ c;
    const w1 = view.getInt32(i + 4, true);
    const w2 = view.getInt32(i + 8, true);
    const w3 = view.getInt32(i + 12, true);
    // Only w0 depends on the previous iteration, so its terms come last.
    c =
      (table[0xb00 + (w1 & 255)] as number) ^
      (table[0xa00 + ((w1 >>> 8) & 255)] as number) ^
      (table[0x900 + ((w1 >>> 16) & 255)] as number) ^
      (table[0x800 + (w1 >>> 24)] as number) ^
      (table[0x700 + (w2 & 255)] as number) ^
      (table[0x600 + ((w2 >>> 8) & 255)] as number) ^
      (table[0x500 + ((w2 >>> 16) & 255)] as number) ^
      (table[0x400 + (w2 >>> 24)] as number) ^
      (table[0x300 + (w3 & 255)] as number) ^
      (table[0x200 + ((w3 >>> 8) & 255)] as number) ^
      (table[0x100 + ((w3 >>> 16) & 255)] as number) ^
      (table[w3 >>> 24] as number) ^
      (table[0xf00 + (w0 & 255)] as number) ^
      (table[0xe00 + ((w0 >>> 8) & 255)] as number) ^
      (table[0xd00 + ((w0 >>> 16) & 255)] as number) ^
      (table[0xc00 + (w0 >>> 24)] as number);
  }
  const quads = end - 3;
  for (; i < quads; i += 4) {
    const word = view.getInt32(i, true) ^ c;
    c =
      (table[0x300 + (word & 255)] as number) ^
      (table[0x200 + ((word >>> 8) & 255)] as number) ^
      (table[0x100 + ((word >>> 16) & 255)] as number) ^
      (table[word >>> 24] as number);
  }
  for (; i < end; i++) c = (table[(view.getUint8(i) ^ c) & 255] as number) ^ (c >>> 8);
  return c;
}

/** @returns the register after the four bytes of an unsigned number, most significant first. */
export function crcUpdateU32(register: number, value: number): number {
  return (
    (table[0x300 + ((value >>> 24) ^ (register & 255))] as number) ^
    (table[0x200 + (((value >>> 16) & 255) ^ ((register >>> 8) & 255))] as number) ^
    (table[0x100 + (((value >>> 8) & 255) ^ ((register >>> 16) & 255))] as number) ^
    (table[(value & 255) ^ (register >>> 24)] as number)
  );
}
