import { putU32 } from "./bytes.ts";

/**
 * SHA-1 in base64, for ids of the `digest` ACL scheme. Every node must compute the same ids, and core imports
 * no libraries.
 * Source: RFC 3174.
 */
export function sha1Base64(bytes: Uint8Array): string {
  return sha1(bytes).toBase64();
}

function rotate(word: number, bits: number): number {
  return (word << bits) | (word >>> (32 - bits));
}

export function sha1(bytes: Uint8Array): Uint8Array {
  const padded = new Uint8Array((((bytes.length + 8) >> 6) + 1) << 6);
  padded.set(bytes);
  padded[bytes.length] = 0x80;
  putU32(padded, padded.length - 8, Math.floor(bytes.length / 0x2000_0000));
  putU32(padded, padded.length - 4, bytes.length << 3);
  const hash = new Int32Array([0x6745_2301, 0xefcd_ab89, 0x98ba_dcfe, 0x1032_5476, 0xc3d2_e1f0]);
  const words = new Int32Array(80);
  const view = new DataView(padded.buffer);
  for (let block = 0; block < padded.length; block += 64) {
    for (let i = 0; i < 16; i++) words[i] = view.getInt32(block + i * 4);
    mix(hash, words);
  }
  const digest = new Uint8Array(20);
  for (const [i, word] of hash.entries()) putU32(digest, i * 4, word);
  return digest;
}

function mix(hash: Int32Array, words: Int32Array): void {
  const word = (i: number): number => words[i] as number;
  for (let i = 16; i < 80; i++) words[i] = rotate(word(i - 3) ^ word(i - 8) ^ word(i - 14) ^ word(i - 16), 1);
  let [a, b, c, d, e] = hash as unknown as [number, number, number, number, number];
  for (let i = 0; i < 80; i++) {
    const [f, k] =
      i < 20
        ? [(b & c) | (~b & d), 0x5a82_7999]
        : i < 40
          ? [b ^ c ^ d, 0x6ed9_eba1]
          : i < 60
            ? [(b & c) | (b & d) | (c & d), 0x8f1b_bcdc]
            : [b ^ c ^ d, 0xca62_c1d6];
    const next = (rotate(a, 5) + f + e + k + word(i)) | 0;
    [e, d, c, b, a] = [d, c, rotate(b, 30), a, next];
  }
  for (const [i, value] of [a, b, c, d, e].entries()) hash[i] = ((hash[i] as number) + value) | 0;
}
