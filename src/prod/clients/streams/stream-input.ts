import { LogError } from "../../../core/base/errors.ts";
import { type Dlsn, dlsnOfText, shortDlsnText } from "../../../core/stream/dlsn.ts";
import { StreamFault } from "../../../core/stream/fault.ts";
import { nameFault } from "../../../core/stream/stream-name.ts";
import type { LocatedRecord, ReadFrom } from "../../../core/stream/stream-reader.ts";
import { shown } from "../common/client-input.ts";
import type { ReadStreamOptions } from "./stream-options.ts";

const positionForms = 'a DLSN { segment, entryId, slot }, or its text such as "1:0:0"';

/** Runs an argument check, and converts its error to a StreamFault. */
export function argument<T>(check: () => T): T {
  try {
    return check();
  } catch (error) {
    if (error instanceof LogError) throw new StreamFault("bad-arguments", error.message, error);
    throw error;
  }
}

function refused(what: string, value: unknown, allowed: string): StreamFault {
  return new StreamFault("bad-arguments", `${what} is ${shown(value)}; allowed: ${allowed}`);
}

/** @throws StreamFault bad-arguments if no stream can have this name. */
export function checkName(stream: string): void {
  const invalid = nameFault(stream);
  if (invalid !== undefined) throw invalid;
}

/** @throws StreamFault bad-arguments: the wire has 64 bits, and would silently drop the others. */
export function checkedTxid(txid: unknown): bigint {
  const value = Number.isSafeInteger(txid) ? BigInt(txid as number) : txid;
  if (typeof value === "bigint" && BigInt.asIntN(64, value) === value) return value;
  throw new StreamFault("bad-arguments", "txid must be a bigint that fits a signed 64-bit integer");
}

/** A record's `position` ends in the id of its ledger. */
const ledgerSuffix = /@(\d{1,19})\s*$/;

/** The `position` of a record. */
export function positionOf({ dlsn, ledgerId }: LocatedRecord): string {
  return `${dlsn.segment}:${dlsn.entryId}:${dlsn.slot}@${ledgerId}`;
}

/** A DLSN that shares nothing with the caller's object; undefined if the value is not a position. */
function dlsnOf(position: unknown): Dlsn | undefined {
  if (typeof position === "string") return dlsnOfText(position.replace(ledgerSuffix, ""));
  const { segment, entryId, slot } = (position ?? {}) as { readonly [field: string]: unknown };
  return isInteger(segment) && isInteger(entryId) && isInteger(slot) ? { segment, entryId, slot } : undefined;
}

function isInteger(value: unknown): value is number {
  return Number.isInteger(value);
}

/** @throws StreamFault bad-arguments. */
export function checkedPosition(what: string, position: unknown): Dlsn {
  const dlsn = dlsnOf(position);
  if (dlsn !== undefined && isStorable(dlsn)) return dlsn;
  throw refused(what, position, positionForms);
}

function isStorable({ segment, entryId, slot }: Dlsn): boolean {
  return [segment, entryId, slot].every((part) => part >= 0 && Number.isSafeInteger(part));
}

/**
 * Formats a position as `segment:entryId:slot`, for a consumer to store.
 * @throws StreamFault bad-arguments.
 */
export function formatDlsn(dlsn: Dlsn): string {
  return shortDlsnText(checkedPosition("the position", dlsn));
}

/**
 * Parses the result of `formatDlsn`, or either text form of DistributedLog: `DLSN{...}` or base64.
 * @throws StreamFault bad-arguments.
 */
export function parseDlsn(text: string): Dlsn {
  return checkedPosition("the position", text);
}

/** Where a reader starts. @throws StreamFault bad-arguments. */
export function checkedStart({ from, after }: ReadStreamOptions): ReadFrom {
  if (after === undefined || after === null) return checkedFrom(from === undefined ? "start" : from);
  if (from !== undefined) throw new StreamFault("bad-arguments", "pass either from or after, not both");
  const last = checkedPosition("after", after);
  const ledgerId = typeof after === "string" ? ledgerSuffix.exec(after)?.[1] : undefined;
  const start = { dlsn: { ...last, slot: last.slot + 1 }, resumes: true };
  return ledgerId === undefined ? start : { ...start, ledgerId: BigInt(ledgerId) };
}

/** A position that shares nothing with the caller's object. @throws StreamFault bad-arguments. */
export function checkedFrom(from: unknown): ReadFrom {
  if (from === "start" || from === "last" || from === "end") return from;
  const { txid } = (from ?? {}) as { readonly txid?: unknown };
  // Only compared, so any magnitude will do.
  if (typeof txid === "bigint") return { txid };
  if (isInteger(txid)) return { txid: BigInt(txid) };
  const dlsn = txid === undefined ? dlsnOf(from) : undefined;
  if (dlsn !== undefined) return { dlsn };
  throw refused("from", from, `"start", "last", "end", { txid }, ${positionForms}`);
}
