import type { Events } from "../../io/events.ts";
import { asFault } from "../../io/faults.ts";
import { metadataBytesMax } from "../../io/metadata.ts";
import type { TaskPorts } from "../../io/periodic-task.ts";
import { LedgerFault } from "../fault.ts";
import type { LedgerMetadata } from "../metadata/ledger-metadata.ts";
import type { LedgerStore } from "../metadata/ledger-store.ts";
import type { Digest } from "../protocol/digest.ts";
import type { Bookies } from "./bookies.ts";
import type { LedgerClientLimits } from "./limits.ts";

/** State shared by all ledgers of one client. */
export interface ClientContext extends TaskPorts {
  readonly bookies: Bookies;
  readonly store: LedgerStore;
  readonly limits: LedgerClientLimits;
  readonly events?: Events | undefined;
  /** Ledgers that this client writes. */
  readonly writers: Set<{ abandon(fault: LedgerFault): void }>;
}

/** The id and credentials of an open ledger. */
export interface LedgerKeys {
  readonly ledgerId: bigint;
  readonly digest: Digest;
  readonly masterKey: Uint8Array;
}

/** Converts a metadata error to a ledger fault. @throws the error if it is a bug. */
export function ledgerFaultOf(ledgerId: bigint, error: unknown): LedgerFault {
  if (error instanceof LedgerFault) return error;
  const { message, code } = asFault(error);
  switch (code) {
    case "no-node":
      // Before a new ledger has an id, only znodes of the cluster itself are read.
      if (ledgerId < 0n)
        return new LedgerFault("bad-metadata", `the metadata has no BookKeeper cluster (${message})`, error);
      return new LedgerFault("no-such-ledger", `ledger ${ledgerId} does not exist`, error);
    case "node-exists":
      return new LedgerFault("ledger-exists", `ledger ${ledgerId} already exists`, error);
    case "malformed-frame":
    case "wrong-version":
      return new LedgerFault("bad-metadata", `ledger ${ledgerId}: ${message}`, error);
    case "too-large":
      return new LedgerFault(
        "bad-arguments",
        `the metadata of ledger ${ledgerId} exceeds ${metadataBytesMax} bytes`,
        error,
      );
    case "not-authorised":
      return new LedgerFault("metadata-unavailable", `ledger ${ledgerId}: ${message}`, error, "never");
    case "closed":
      return new LedgerFault("client-closed", "the client was closed", error);
    default:
      return new LedgerFault("metadata-unavailable", `ledger ${ledgerId}: ${message}`, error);
  }
}

/**
 * Like `ledgerFaultOf`, for a write. A request whose response was lost may still take effect, even if a retry
 * was refused.
 * @param uncertain describes what may have happened.
 */
export function writeFaultOf(ledgerId: bigint, error: unknown, uncertain: string): LedgerFault {
  const fault = ledgerFaultOf(ledgerId, error);
  const isUnanswered =
    fault.code === "client-closed" || (fault.code === "metadata-unavailable" && fault.retry !== "never");
  return isUnanswered ? fault.withUnknownOutcome(uncertain) : fault;
}

export function isClosed({ state }: LedgerMetadata): boolean {
  return state === "CLOSED";
}
