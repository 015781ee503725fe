/**
 * CRC32 (IEEE 802.3, reflected polynomial 0xedb88320), four bytes per iteration.
 * Source: RFC 1952 section 8; check value of "123456789" is 0xcbf43926.
 */
const tables: readonly Int32Array[] = makeTables();

function makeTables(): Int32Array[] {
  const first = new Int32Array(256);
  for (let n = 0; n < 256; n++) {
    let c = n;
    for (let k = 0; k < 8; k++) c = c & 1 ? (c >>> 1) ^ 0xedb88320 : c >>> 1;
    first[n] = c | 0;
  }
  const all = [first];
  for (let t = 1; t < 4; t++) {
    const before = all[t - 1] as Int32Array;
    all.push(before.map((c) => (c >>> 8) ^ (first[c & 255] as number)));
  }
  return all;
}

const [t0, t1, t2, t3] = tables as [Int32Array, Int32Array, Int32Array, Int32Array];

type NativeCrc32 = (bytes: Uint8Array, seed: number) => number;
let provided: NativeCrc32 | undefined;
/** Below this size, the overhead of a native call outweighs its gain. */
const providedBytesMin = 128;

/** Installs a faster implementation from the host. It must return the same values. */
export function provideCrc32(faster: NativeCrc32 | undefined): void {
  provided = faster;
}

/**
 * @param seed the CRC of the bytes before; 0 to begin.
 * @returns an unsigned 32-bit number.
 */
export function crc32(bytes: Uint8Array, start = 0, end: number = bytes.length, seed = 0): number {
  if (provided !== undefined && end - start >= providedBytesMin)
    return provided(end - start === bytes.length ? bytes : bytes.subarray(start, end), seed);
  let c = ~seed;
  let i = start;
  for (const quads = end - 3; i < quads; i += 4) {
    c =
      (t3[(bytes[i] as number) ^ (c & 255)] as number) ^
      (t2[(bytes[i + 1] as number) ^ ((c >>> 8) & 255)] as number) ^
      (t1[(bytes[i + 2] as number) ^ ((c >>> 16) & 255)] as number) ^
      (t0[(bytes[i + 3] as number) ^ (c >>> 24)] as number);
  }
  for (; i < end; i++) c = (t0[((bytes[i] as number) ^ c) & 255] as number) ^ (c >>> 8);
  return ~c >>> 0;
}
