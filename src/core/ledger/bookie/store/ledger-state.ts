import { type ByteReader, type ByteWriter, sameBytes } from "../../../base/bytes.ts";

/** Size limit for a master key and for an explicit LAC packet. */
export const controlFieldBytesMax = 1_024;

/** A bookie's state for one ledger, apart from its entries. */
export interface LedgerState {
  readonly id: bigint;
  /** Required to write or fence. The first request for the ledger sets it. */
  masterKey: Uint8Array;
  /** A fenced ledger accepts only recovery adds. */
  fenced: boolean;
  /** The journal index of the fence, if it was set since the last restart. It may not be synced yet. */
  fenceIndex?: number;
  /** The highest stored entry id; -1 for none. */
  lastEntryId: number;
  /** The highest last add confirmed (LAC) that an entry or the writer has reported. */
  lac: number;
  /** The explicit LAC packet that an idle writer sent, verbatim and including its digest. */
  explicitLac: Uint8Array | undefined;
}

export function newLedger(id: bigint, masterKey: Uint8Array): LedgerState {
  const key = masterKey.slice();
  return { id, masterKey: key, fenced: false, lastEntryId: -1, lac: -1, explicitLac: undefined };
}

/** Stands for a master key that a salvage could not recover. The next request for the ledger sets it again. */
export const lostKey: Uint8Array = new TextEncoder().encode("lost in a salvage");

export function hasLostKey({ masterKey }: LedgerState): boolean {
  return sameBytes(masterKey, lostKey);
}

/** Applies a journal record that sets a ledger's master key. */
export function noteKey(ledgers: Map<bigint, LedgerState>, id: bigint, masterKey: Uint8Array): LedgerState {
  const ledger = ledgers.get(id) ?? newLedger(id, masterKey);
  if (hasLostKey(ledger)) ledger.masterKey = masterKey.slice();
  ledgers.set(id, ledger);
  return ledger;
}

export function noteLac(ledger: LedgerState, lac: number, packet: Uint8Array): void {
  ledger.explicitLac = packet;
  ledger.lac = Math.max(ledger.lac, lac);
}

const none = new Uint8Array(0);

/** Entry ids are stored plus one, so that -1 becomes 0. */
export function putLedger(w: ByteWriter, ledger: LedgerState): void {
  putId(w, ledger.id);
  w.u8(ledger.fenced ? 1 : 0).bytes(ledger.masterKey);
  w.u64(ledger.lastEntryId + 1).u64(ledger.lac + 1);
  w.bytes(ledger.explicitLac ?? none);
}

export function getLedger(r: ByteReader): LedgerState {
  const id = getId(r);
  const fenced = r.u8() === 1;
  const masterKey = r.bytes(controlFieldBytesMax);
  const lastEntryId = r.u64() - 1;
  const lac = r.u64() - 1;
  const explicit = r.bytes(controlFieldBytesMax);
  const explicitLac = explicit.length === 0 ? undefined : explicit;
  return { id, masterKey, fenced, lastEntryId, lac, explicitLac };
}

/** Ledger ids need all 64 bits. */
export function putId(w: ByteWriter, id: bigint): void {
  w.u32(Number(BigInt.asUintN(32, id >> 32n))).u32(Number(BigInt.asUintN(32, id)));
}

export function getId(r: ByteReader): bigint {
  const high = BigInt(r.u32() | 0);
  return (high << 32n) | BigInt(r.u32());
}
