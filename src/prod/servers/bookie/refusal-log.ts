import type { Logger } from "pino";
import type { Status } from "../../../core/ledger/protocol/status.ts";
import { LogRateLimiter } from "../../runtime/logging/logging.ts";

const sameRefusalMs = 10_000;
/** Readers and recoveries receive these in normal operation. */
const routine: ReadonlySet<Status> = new Set(["ENOENTRY", "ENOLEDGER", "EFENCED"]);

/** Logs the requests that a bookie refuses, at most one line per operation and status every ten seconds. */
export function logRefusals(
  logger: Pick<Logger, "warn">,
): (operation: string, status: Status, why?: string) => void {
  const rateLimiter = new LogRateLimiter();
  return (operation, status, why) => {
    const skipped = routine.has(status)
      ? undefined
      : rateLimiter.admit(`${operation} ${status}`, sameRefusalMs);
    if (skipped === undefined) return;
    const more = skipped === 0 ? "" : ` (${skipped} more since the last report)`;
    logger.warn(`Refused a request (${operation}, ${status})${why === undefined ? "" : `: ${why}`}${more}`);
  };
}

/** Logs why connections fail authentication. Each is retried, so one line stands for many. */
export function logAuthenticationFailures(logger: Pick<Logger, "warn">): (why: string) => void {
  const rateLimiter = new LogRateLimiter();
  return (why) => {
    const skipped = rateLimiter.admit("authentication", sameRefusalMs);
    if (skipped !== undefined)
      logger.warn(skipped === 0 ? why : `${why} (${skipped} more failures since the last report)`);
  };
}
