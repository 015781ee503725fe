import { BackupFault } from "../../../core/backup/fault.ts";
import { describeEntries, type IndexSpan } from "../../../core/storage/entry-range.ts";
import { findLog } from "../../runtime/data-directory/find-log.ts";
import { askSource } from "../../runtime/lifecycle/backup-question.ts";
import type { ReadableLog } from "../copy-log/open-to-read.ts";
import { whyNotCurrent } from "./log-source.ts";

export interface DumpPolicy {
  /** Accept a node that cannot prove that it is current, for whatever reason. */
  readonly allowStale?: boolean | undefined;
  /** How long a running node may take to prove that it is current. */
  readonly timeoutMs: number;
}

/**
 * Asks a node whether it is current. Call it before the log is opened.
 * @returns a check of the opened log, which throws BackupFault not-current.
 */
export async function currencyCheck(
  data: string,
  { allowStale, timeoutMs }: DumpPolicy,
): Promise<(log: ReadableLog) => void> {
  if (allowStale) return () => undefined;
  const location = findLog(data);
  const answer = location && (await askSource(location, timeoutMs));
  return (log) => {
    const doubt = whyNotCurrent(log, answer);
    if (doubt !== undefined)
      throw new BackupFault(
        "not-current",
        `${doubt}. It may lack acknowledged entries: dump another node, or specify --allow-stale`,
      );
  };
}

/** @param missing the retained entries before the first of the dump. @throws BackupFault not-whole. */
export function refuseGap({ identity }: ReadableLog, missing: IndexSpan | undefined): void {
  if (missing !== undefined)
    throw new BackupFault(
      "not-whole",
      `the dump would lack ${describeEntries([missing])}, because ${identity.node} lacks some or all of them. Dump a node that has them, or specify --allow-incomplete`,
    );
}
