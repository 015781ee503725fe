import type { Logger } from "pino";
import type { Status } from "../../core/ledger/protocol/status.ts";
import { LogRateLimiter } from "../service/logging.ts";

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
