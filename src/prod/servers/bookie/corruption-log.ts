import type { Logger } from "pino";
import type { CorruptData } from "../../../core/ledger/bookie/store/findings.ts";
import { LogRateLimiter } from "../../runtime/logging/logging.ts";

const samePartMs = 10_000;

export function describeCorruption(data: CorruptData): string {
  const where = `in /${data.path} (${data.isUnreadable ? "the disk cannot read it" : "checksum mismatch"})`;
  if (data.part === "footer")
    return `Corrupt footer ${where}. No entry is affected, and the file will be rewritten`;
  const { ledgerId, firstEntryId, lastEntryId } = data;
  const what =
    data.part === "record"
      ? `entry ${firstEntryId} of ledger ${ledgerId}`
      : `index of entries ${firstEntryId} to ${lastEntryId} of ledger ${ledgerId}`;
  return `Corrupt ${what} ${where}. This bookie serves the data again once repair has fetched an intact copy`;
}

/** Logs corruption, at most one line per file and kind of data every ten seconds. */
export function logCorruption(logger: Pick<Logger, "error">): (data: CorruptData) => void {
  const rateLimiter = new LogRateLimiter();
  return (data) => {
    const skipped = rateLimiter.admit(`${data.path} ${data.part}`, samePartMs);
    if (skipped === undefined) return;
    const more = skipped === 0 ? "" : ` (${skipped} more in this file since the last report)`;
    logger.error(`${describeCorruption(data)}${more}`);
  };
}
