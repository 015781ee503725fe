import { QuorumlogError, type Retry } from "../base/errors.ts";
import type { Fault } from "../io/faults.ts";

/** The error codes of a lock. After any of them the caller does not hold the lock. */
export type LockFaultCode =
  /** An argument or option is invalid. */
  | "bad-arguments"
  /** The client's certificate or login, or a znode's ACL, does not allow the call. */
  | "not-authorised"
  /** No metadata server has responded since the client was created, or one has refused a request. */
  | "unavailable"
  /** The call's `timeoutMs` has passed. */
  | "timeout"
  /** The call's signal was aborted. */
  | "cancelled"
  /** The reason of a lock's signal: the session may expire, or the znode was deleted. */
  | "lock-lost"
  /** The reason of a lock's signal after `release`. */
  | "released"
  /** The client was closed. */
  | "closed";

const retries: { readonly [code in LockFaultCode]: Retry } = {
  "bad-arguments": "never",
  "not-authorised": "never",
  unavailable: "later",
  timeout: "later",
  cancelled: "never",
  "lock-lost": "now",
  released: "never",
  closed: "never",
};

/** An operational error of a lock, as opposed to a bug. Callers branch on the code. */
export class LockFault extends QuorumlogError<LockFaultCode> {
  override readonly name = "LockFault";

  constructor(code: LockFaultCode, message: string, cause?: unknown) {
    super(code, message, retries[code], cause);
  }
}

export const closedFault = (): LockFault => new LockFault("closed", "the client was closed");

/** The error for the user of the lock at `path`. */
export function lockFaultOf(path: string, fault: Fault): LockFault {
  if (fault instanceof LockFault) return fault;
  if (fault.code === "not-authorised") {
    const advice = "check the login, and the role of the certificate";
    return new LockFault("not-authorised", `access to lock ${path} was denied: ${advice}`, fault);
  }
  if (fault.code === "no-children-for-ephemerals")
    return new LockFault("bad-arguments", `${path} cannot be a lock, because of an ephemeral znode`, fault);
  return new LockFault("unavailable", `the metadata servers refused a request for lock ${path}`, fault);
}
