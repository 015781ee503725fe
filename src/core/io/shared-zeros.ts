import { mebibyte } from "../base/units.ts";

export const sharedZerosBytesMax: number = mebibyte;

/** Never modified, like any result of a read. */
let zeros: Uint8Array | undefined;

/** What a disk may return for a read that it has performed, and found to be all zeros. */
export function sharedZeros(length: number): Uint8Array {
  zeros ??= new Uint8Array(sharedZerosBytesMax);
  return zeros.subarray(0, length);
}

/** If so, the reader need not scan the bytes again. Other bytes may be all zeros too. */
export function areSharedZeros(bytes: Uint8Array): boolean {
  return zeros !== undefined && bytes.buffer === zeros.buffer;
}
