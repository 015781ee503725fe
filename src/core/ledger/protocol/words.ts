/** Converts between bigints and pairs of 32-bit words. This is several times as fast as `BigInt()`, `Number()` and shifts. */
const scratch = new DataView(new ArrayBuffer(8));

export function highWordOf(value: bigint): number {
  scratch.setBigUint64(0, value);
  return scratch.getUint32(0);
}

export function lowWordOf(value: bigint): number {
  scratch.setBigUint64(0, value);
  return scratch.getUint32(4);
}

export function bigintOfWords(low: number, high: number, signed: boolean): bigint {
  scratch.setUint32(0, high);
  scratch.setUint32(4, low);
  return signed ? scratch.getBigInt64(0) : scratch.getBigUint64(0);
}
