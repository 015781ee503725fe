import type { LogError } from "../../../core/base/errors.ts";

/** Exit codes of servers and of the commands, after sysexits.h. */
export const exitCodes = {
  ok: 0,
  failed: 1,
  /** From `status` and `log status`: a service is unavailable, such as a group without a leader or a majority. */
  unhealthy: 10,
  /** From `status`: every service works, but something needs attention. */
  degraded: 11,
  /** From `status --safe-to-stop`. */
  notSafe: 12,
  usage: 64,
  noInput: 66,
  unavailable: 69,
  internal: 70,
  /**
   * The command's output could not be written, for example on a full disk. The command itself took effect.
   */
  output: 74,
  temporary: 75,
  configuration: 78,
  interrupted: 130,
  terminated: 143,
} as const;

/** The exit code for a server that failed to start. */
export function exitCodeOf(error: LogError): number {
  switch (error.code) {
    case "bad-configuration":
      // A transient problem is worth a restart: a certificate may become valid once the clock is corrected.
      return error.retry === "later" ? exitCodes.temporary : exitCodes.configuration;
    case "wrong-directory":
    case "wrong-cluster":
    case "wrong-version":
    case "damaged":
      return exitCodes.configuration;
    case "directory-in-use":
    case "unavailable":
      return exitCodes.unavailable;
    default:
      return exitCodes.internal;
  }
}

/** Marks the report of a bug in a log or on standard error. */
export const internalErrorLabel = "internal error";
