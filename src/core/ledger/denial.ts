import { QuorumlogError } from "../base/errors.ts";
import { isMetadataFault } from "../io/metadata.ts";
import { LedgerFault } from "./fault.ts";

/**
 * A bookie's `EUA`. The protocol has no field for the reason, so the message lists what the request needs.
 * @param action completes "denied permission to".
 */
export function bookieDenial(bookie: string, action: string, role: "read" | "append", or = ""): LedgerFault {
  const needs = `it requires TLS (clusterTls) and a certificate with the role ${role}${or}`;
  return new LedgerFault("not-authorised", `bookie ${bookie} denied permission to ${action}: ${needs}`);
}

/** The `not-authorised` fault that is the error or one of its causes, if there is one. */
export function denialOf(error: unknown): LedgerFault | undefined {
  if (isMetadataFault(error, "not-authorised")) {
    const text = `access to ${error.path} was denied: check the login, and the role of the certificate`;
    return new LedgerFault("not-authorised", text, error);
  }
  if (!(error instanceof QuorumlogError)) return undefined;
  if (error.code === "not-authorised")
    return error instanceof LedgerFault ? error : new LedgerFault("not-authorised", error.message, error);
  // A call that may have taken effect must keep saying so.
  return error.retry === "unknown" ? undefined : denialOf(error.cause);
}
