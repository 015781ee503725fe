import type { Logger } from "pino";
import { internalErrorLabel } from "../process/exit-codes.ts";

/** Receives an exception that failed only one request. @param where names the protocol and the client. */
export type Contained = (error: unknown, where: string) => void;

/** A client that repeats a failing request must not fill the disk with stack traces. */
const logIntervalMs = 1_000;

/** Logs such exceptions, at most one per second. Without a logger they go to standard error. */
export function logContained(logger?: Pick<Logger, "error">): Contained {
  let loggedAtMs = Number.NEGATIVE_INFINITY;
  let skipped = 0;
  return (error, where) => {
    if (performance.now() - loggedAtMs < logIntervalMs) {
      skipped += 1;
      return;
    }
    const more = skipped === 0 ? "" : ` (${skipped} more since the last report)`;
    const text = `A request failed with an ${internalErrorLabel} (${where})${more}. The server continues; please report this bug.`;
    loggedAtMs = performance.now();
    skipped = 0;
    if (logger !== undefined) logger.error({ err: error }, text);
    else process.stderr.write(`${text}\n${error instanceof Error ? error.stack : String(error)}\n`);
  };
}
