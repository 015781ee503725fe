/** A zxid is the leader's epoch in the high 32 bits, and a counter in the low ones. */
const zxidsPerEpoch = 0x1_0000_0000;

export function epochOf(zxid: number): number {
  return Math.floor(zxid / zxidsPerEpoch);
}

/** The zxid that a new leader reports before its first transaction. */
export function startOfEpoch(epoch: number): number {
  return epoch * zxidsPerEpoch;
}

/** Whether `next` can be the transaction right after `last`. */
export function follows(next: number, last: number): boolean {
  return next === last + 1 || (epochOf(next) > epochOf(last) && next % zxidsPerEpoch <= 1);
}

export function zxidText(zxid: number): string {
  return `0x${zxid.toString(16)}`;
}
