import { LogError } from "../../../core/base/errors.ts";
import type { EntryStreamOptions } from "../../../core/ledger/client/entry-stream.ts";
import type { CreateLedger, OpenLedger } from "../../../core/ledger/client/ledgers.ts";
import { LedgerFault } from "../../../core/ledger/fault.ts";
import { ledgerIdMax } from "../../../core/ledger/metadata/ledger-path.ts";
import type { DigestType } from "../../../core/ledger/protocol/digest.ts";
import { checkedObject, checkedSwitch, isNamedStart, shown } from "../common/client-input.ts";
import type { CreateLedgerOptions, LedgerRange, OpenLedgerOptions } from "./ledger-options.ts";

// Untyped programs also call the library, so arguments are validated and bad ones raise an error with a code.

/** Runs an argument check, and converts its error to a LedgerFault. */
export function argument<T>(check: () => T): T {
  try {
    return check();
  } catch (error) {
    if (error instanceof LogError) throw new LedgerFault("bad-arguments", error.message, error);
    throw error;
  }
}

function refused(what: string, value: unknown, allowed: string): LedgerFault {
  return new LedgerFault(
    "bad-arguments",
    `${what} is ${typeof value === "string" ? value.slice(0, 100) : shown(value)}; allowed: ${allowed}`,
  );
}

export function checkedLedgerId(id: bigint | number): bigint {
  const whole = typeof id === "number" && Number.isSafeInteger(id) ? BigInt(id) : id;
  if (typeof whole === "bigint" && whole >= 0n && whole <= ledgerIdMax) return whole;
  throw refused("the ledger id", id, "a whole number from 0; a bigint above 2^53");
}

export function checkedEntryId(id: number, what = "the entry id"): number {
  if (Number.isSafeInteger(id) && id >= 0) return id;
  throw refused(what, id, "a whole number from 0");
}

export type CheckedRange = Omit<EntryStreamOptions, "from"> & {
  readonly from: NonNullable<LedgerRange["from"]>;
  readonly copy: boolean;
};

export function checkedRange(range: LedgerRange, followsByDefault: boolean): CheckedRange {
  const { from = 0, to = Number.POSITIVE_INFINITY } = range;
  const after = range.after ?? undefined;
  const first = isNamedStart(from) ? from : checkedEntryId(from, "from");
  if (after !== undefined && range.from !== undefined)
    throw new LedgerFault("bad-arguments", "pass either from or after, not both");
  return {
    from: after === undefined ? first : checkedEntryId(after, "after") + 1,
    to: to === Number.POSITIVE_INFINITY ? to : checkedEntryId(to, "to"),
    follow: argument(() => checkedSwitch(range.follow ?? followsByDefault, "follow")),
    copy: argument(() => checkedSwitch(range.copy ?? true, "copy")),
  };
}

function bytesOf(what: string, value: string | Uint8Array): Uint8Array {
  if (typeof value === "string") return new TextEncoder().encode(value);
  if (value instanceof Uint8Array) return new Uint8Array(value);
  throw refused(what, typeof value, "a string or a Uint8Array");
}

const digestTypes: { readonly [name: string]: DigestType } = {
  CRC32: "CRC32",
  CRC32C: "CRC32C",
  // Its name in ledger metadata.
  MAC: "HMAC",
  DUMMY: "DUMMY",
};

export function checkedCreate(options: CreateLedgerOptions): CreateLedger {
  for (const name of ["ensembleSize", "writeQuorumSize", "ackQuorumSize"] as const)
    if (typeof (options[name] ?? 0) !== "number") throw refused(name, options[name], "a whole number from 1");
  const { ensembleSize = 3, digestType = "CRC32C", ledgerId } = options;
  const writeQuorumSize = options.writeQuorumSize ?? ensembleSize;
  const type =
    typeof digestType === "string" && Object.hasOwn(digestTypes, digestType)
      ? digestTypes[digestType]
      : undefined;
  if (type === undefined) throw refused("digestType", digestType, Object.keys(digestTypes).join(", "));
  const custom = argument(() => checkedObject("customMetadata", options.customMetadata ?? {}));
  const named: readonly [unknown, string | Uint8Array][] =
    custom instanceof Map ? [...custom] : Object.entries(custom);
  return {
    ensembleSize,
    writeQuorumSize,
    ackQuorumSize: options.ackQuorumSize ?? Math.floor(writeQuorumSize / 2) + 1,
    digestType: type,
    password: bytesOf("password", options.password ?? ""),
    customMetadata: new Map(
      named.map(([name, value]) => [String(name), bytesOf(`customMetadata.${String(name)}`, value)]),
    ),
    ledgerId: ledgerId === undefined ? undefined : checkedLedgerId(ledgerId),
    ownEntryIds: argument(() => checkedSwitch(options.ownEntryIds ?? false, "ownEntryIds")),
    deferredSync: argument(() => checkedSwitch(options.deferredSync ?? false, "deferredSync")),
  };
}

export function checkedOpen(options: OpenLedgerOptions): OpenLedger {
  return {
    password: bytesOf("password", options.password ?? ""),
    recover: argument(() => checkedSwitch(options.recover ?? true, "recover")),
  };
}
