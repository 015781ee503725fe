import { setTimeout as pause } from "node:timers/promises";
import { BackupFault } from "../../../core/backup/fault.ts";
import type { LogEntry } from "../../clients/common/client-options.ts";
import { findLog, type LogLocation } from "../../runtime/data-directory/find-log.ts";
import { askSource } from "../../runtime/lifecycle/backup-question.ts";
import { askRefusals, type RefusalsPage } from "../../runtime/lifecycle/refusals-question.ts";
import { heldSpan, type ReadableLog, readClientEntries } from "../copy-log/open-to-read.ts";
import { whyNotCurrent } from "./log-source.ts";

const retryMs = 50;

function unproven(why: string): BackupFault {
  const remedy =
    "Dump another running node, or specify --raw to print all that the directory holds, including uncommitted entries and refused commands";
  return new BackupFault("not-current", `${why}. ${remedy}`);
}

/**
 * The entries that a tail would deliver: all that were acknowledged before the call, and none that is uncommitted or
 * was refused by a program. Only a running node knows which those are.
 * @param check may throw to refuse the log, before the first entry.
 * @throws BackupFault not-current; LogError as `readClientEntries`.
 */
export async function* readCommittedEntries(
  directory: string,
  { from, timeoutMs }: { readonly from: number | undefined; readonly timeoutMs: number },
  check: (log: ReadableLog) => Promise<void>,
): AsyncGenerator<LogEntry, void, undefined> {
  const location = findLog(directory);
  const proof = location && (await askSource(location, timeoutMs));
  const select = async (log: ReadableLog): Promise<{ first: number; last: number }> => {
    const doubt = whyNotCurrent(log, proof);
    if (doubt !== undefined || proof?.kind !== "current") throw unproven(`${doubt}`);
    await check(log);
    // The files keep trimmed entries until their whole segment is deleted.
    const { firstIndex } = await refusalsFrom(log.location, 0, timeoutMs);
    return { first: from ?? Math.max(firstIndex, heldSpan(log).first), last: proof.index };
  };
  let page: RefusalsPage | undefined;
  for await (const entry of readClientEntries(directory, select)) {
    const { index } = entry;
    if (page === undefined || index > page.last)
      page = await refusalsFrom(location as LogLocation, index, timeoutMs);
    if (index < page.knownFrom)
      throw unproven(`the node knows which commands were refused only from index ${page.knownFrom} on`);
    if (!page.refused.includes(index)) yield entry;
  }
}

/** Waits until the node has applied the entry. */
async function refusalsFrom(location: LogLocation, index: number, timeoutMs: number): Promise<RefusalsPage> {
  for (const deadline = performance.now() + timeoutMs; ; await pause(retryMs)) {
    const page = await askRefusals(location, index, timeoutMs);
    if (page !== undefined && page.last >= index) return page;
    if (page === undefined || performance.now() >= deadline)
      throw unproven(
        "the node did not report which commands were refused: it has stopped, is behind, or runs an earlier version",
      );
  }
}
