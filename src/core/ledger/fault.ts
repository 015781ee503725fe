import { QuorumlogError, type Retry } from "../base/errors.ts";

/** The error codes of a ledger client. */
export type LedgerFaultCode =
  /** The ledger does not exist. */
  | "no-such-ledger"
  /** The id that the caller chose belongs to another ledger, which may have been deleted. */
  | "ledger-exists"
  /**
   * Another client has recovered the ledger or is recovering it. An append that was in flight may or may not
   * be in the ledger.
   */
  | "ledger-fenced"
  /** The ledger is closed, and accepts no more entries. */
  | "ledger-closed"
  /** The entry id is beyond the end of the ledger. */
  | "no-such-entry"
  /** The caller chose an entry id twice. */
  | "duplicate-entry"
  /** The password is not the one with which the ledger was created. */
  | "wrong-password"
  /** A bookie or a metadata server has refused the client's certificate, its role or its login. */
  | "not-authorised"
  /** An argument or option is invalid. */
  | "bad-arguments"
  /** The entry exceeds the size limit. It was not stored. */
  | "entry-too-large"
  /** Fewer bookies are registered than the ensemble needs. */
  | "not-enough-bookies"
  /** Too few of the bookies that store the entry, or should store it, responded. */
  | "bookies-unavailable"
  /** Every copy that could be read fails its digest. */
  | "damaged"
  /** The appends in flight have reached the client's limit. */
  | "pending-full"
  /** No metadata server has responded. */
  | "metadata-unavailable"
  /** The metadata is malformed, or in a format that this version does not support. */
  | "bad-metadata"
  /** The call's `timeoutMs` has passed. */
  | "timeout"
  /** The call's signal was aborted. */
  | "cancelled"
  /** The client was closed. */
  | "client-closed";

/** Whether the same call may be retried, provided that it had no effect. */
const retries: { readonly [code in LedgerFaultCode]: Retry } = {
  "no-such-ledger": "never",
  "ledger-exists": "never",
  "ledger-fenced": "never",
  "ledger-closed": "never",
  "no-such-entry": "never",
  "duplicate-entry": "never",
  "wrong-password": "never",
  "not-authorised": "never",
  "bad-arguments": "never",
  "entry-too-large": "never",
  "not-enough-bookies": "later",
  "bookies-unavailable": "later",
  damaged: "never",
  "pending-full": "later",
  "metadata-unavailable": "later",
  "bad-metadata": "never",
  timeout: "later",
  cancelled: "never",
  "client-closed": "never",
};

/** An operational error of a ledger client, as opposed to a bug. Callers branch on the code. */
export class LedgerFault extends QuorumlogError<LedgerFaultCode> {
  override readonly name = "LedgerFault";

  constructor(code: LedgerFaultCode, message: string, cause?: unknown, retry: Retry = retries[code]) {
    super(code, message, retry, cause);
  }

  /** A copy of this fault for a call that may have taken effect. */
  withUnknownOutcome(what: string): LedgerFault {
    return new LedgerFault(this.code, `${this.message}; ${what}`, this.cause, "unknown");
  }

  /** A copy of this fault for a call that had no effect and would fail again if retried. */
  asPermanent(): LedgerFault {
    return this.retry === "never" ? this : new LedgerFault(this.code, this.message, this.cause, "never");
  }
}
