import type { GroupService, Restore } from "../../../core/restore/first-entries.ts";
import {
  brokerLogDirectory,
  findLog,
  type LogLocation,
  metadataLogDirectory,
} from "../../runtime/data-directory/find-log.ts";

function serviceOf(name: string | undefined): GroupService {
  if (name === brokerLogDirectory) return "broker";
  return name === metadataLogDirectory ? "metadata" : "log";
}

/** How a log is restored now. */
export function restoreAt(location: LogLocation | undefined): Restore {
  return { service: serviceOf(location?.name), atMs: Date.now() };
}

const znodeAdvice = `Znode versions and the numbers of sequential znodes are reused: discard those that applications have saved,
and read the znodes again. If the servers hold streams, also reset the saved positions of their readers.`;

/**
 * What the operator must do with the positions that applications have saved.
 * @param data the directory of the new group.
 * @param last the last entry that was kept.
 */
export function groupAdvice(data: string, last: number): string {
  const { service } = restoreAt(findLog(data));
  if (service === "log")
    return `New entries reuse the indexes after ${last}. Running clients fail with wrong-cluster: restart them.
Before that, reset every saved position above ${last} to ${last}, or its reader skips new entries (or fails, if it has saved the term too).
On every node, delete the state of a program that has stored an appliedIndex above ${last}.`;
  if (service === "broker")
    return `New messages get queue offsets above the former ones, so consumers and their saved positions need no reset.
Discard saved offset message ids (offsetMsgId), which are reused.`;
  return `New changes get zxids above the former ones, and the session of a client that has seen a lost change expires.\n${znodeAdvice}`;
}

export const streamAdvice = `New records reuse the positions (DLSNs) of lost ones, so restart the readers before the writers.
A reader whose saved position is lost then fails, and names the position to continue from.
Later, only one that has saved the field position of a record notices, and one that has saved a DLSN skips records.
Reset saved transaction ids that are above a stream's last one, unless they are times.`;
