import type { Retry } from "../base/errors.ts";

/** Whatever a ledger client reports. */
export type LedgerFaultCode =
  | "no-such-ledger"
  /** The id that the caller chose is taken. */
  | "ledger-exists"
  /** Somebody has recovered the ledger, or is doing it. An append that was under way may be in the ledger or not. */
  | "ledger-fenced"
  | "ledger-closed"
  | "no-such-entry"
  /** The caller chose an entry id twice. */
  | "duplicate-entry"
  | "wrong-password"
  | "bad-arguments"
  | "entry-too-large"
  /** Fewer bookies are registered than the ensemble needs. */
  | "not-enough-bookies"
  /** Too few of the bookies that have the entry, or shall have it, answer. */
  | "bookies-unavailable"
  /** Every copy that could be read fails its digest. */
  | "damaged"
  /** Appends that wait for bookies have reached the client's limit. */
  | "pending-full"
  | "metadata-unavailable"
  /** Metadata of a format that this version does not know, or that is none. */
  | "bad-metadata"
  | "client-closed";

/** Whether the same call may be made again, provided that it had no effect. */
const retries: { readonly [code in LedgerFaultCode]: Retry } = {
  "no-such-ledger": "never",
  "ledger-exists": "never",
  "ledger-fenced": "never",
  "ledger-closed": "never",
  "no-such-entry": "never",
  "duplicate-entry": "never",
  "wrong-password": "never",
  "bad-arguments": "never",
  "entry-too-large": "never",
  "not-enough-bookies": "later",
  "bookies-unavailable": "later",
  damaged: "never",
  "pending-full": "later",
  "metadata-unavailable": "later",
  "bad-metadata": "never",
  "client-closed": "never",
};

/** A fault of the world, as a ledger client sees it. Callers branch on the code. */
export class LedgerFault extends Error {
  override readonly name = "LedgerFault";
  readonly code: LedgerFaultCode;
  readonly retry: Retry;

  constructor(code: LedgerFaultCode, message: string, cause?: unknown, retry: Retry = retries[code]) {
    super(message, cause === undefined ? undefined : { cause });
    this.code = code;
    this.retry = retry;
  }

  /** The same fault, as it ends a call that may have taken effect. */
  withUnknownOutcome(what: string): LedgerFault {
    return new LedgerFault(this.code, `${this.message}; ${what}`, this.cause, "unknown");
  }

  /** The same fault, as it ends a call that had no effect and fails again if it is repeated. */
  asPermanent(): LedgerFault {
    return this.retry === "never" ? this : new LedgerFault(this.code, this.message, this.cause, "never");
  }
}
