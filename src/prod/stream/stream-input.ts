import { firstDlsn } from "../../core/stream/dlsn.ts";
import { StreamFault } from "../../core/stream/fault.ts";
import type { ReadFrom } from "../../core/stream/stream-reader.ts";

/** @throws StreamFault bad-arguments: the wire has 64 bits, and would silently drop the others. */
export function checkedTxid(txid: unknown): bigint {
  const value = Number.isSafeInteger(txid) ? BigInt(txid as number) : txid;
  if (typeof value === "bigint" && BigInt.asIntN(64, value) === value) return value;
  throw new StreamFault("bad-arguments", "txid must be a bigint that fits a signed 64-bit integer");
}

/** A position that shares nothing with the caller's object. @throws StreamFault bad-arguments. */
export function checkedFrom(from: unknown): ReadFrom {
  if (from === "start") return { dlsn: firstDlsn };
  if (from === "last" || from === "end") return from;
  const { txid, segment, entryId, slot } = (from ?? {}) as { readonly [field: string]: unknown };
  // Only compared, so any magnitude will do.
  if (typeof txid === "bigint") return { txid };
  if (Number.isInteger(txid)) return { txid: BigInt(txid as number) };
  if (txid === undefined && isInteger(segment) && isInteger(entryId) && isInteger(slot))
    return { dlsn: { segment, entryId, slot } };
  const allowed = '"start", "last", "end", { txid } or a DLSN { segment, entryId, slot } of integers';
  throw new StreamFault("bad-arguments", `from must be ${allowed}`);
}

function isInteger(value: unknown): value is number {
  return Number.isInteger(value);
}
