import { LogError } from "../../../core/base/errors.ts";
import type { IndexSpan } from "../../../core/storage/entry-range.ts";
import { findLog } from "../../runtime/data-directory/find-log.ts";
import {
  locationFor,
  putInPlace,
  removeUnfinished,
  unfinishedName,
} from "../../runtime/data-directory/put-in-place.ts";
import { copyLog, logSourceOf, snapshotBefore } from "./copy-log.ts";
import { refuseIncomplete } from "./missing-entries.ts";
import { openToRead, type ReadableLog, readAttemptsMax } from "./open-to-read.ts";

/** What a backup holds. */
export interface Backup {
  readonly group: string;
  readonly node: string;
  /** The first and the last index. */
  readonly first: number;
  readonly last: number;
}

/**
 * Copies the log of a node, which may keep running, into a new directory. The copy is marked as a learner's,
 * so no quorum relies on entries or votes that it lacks.
 * @param check may throw to refuse the log, before anything is written. It gets the entries that no member has.
 * @throws LogError as `openToRead`; wrong-directory if the target already has a log; disk-full.
 */
export async function makeBackup(
  from: string,
  to: string,
  check?: (log: ReadableLog, lost: IndexSpan | undefined) => void,
): Promise<Backup> {
  if (findLog(to) !== undefined)
    throw new LogError("wrong-directory", `${to} already has a log: use a new directory for each backup`);
  return await withIntactLog(from, async (log) => {
    const lost = await refuseIncomplete(log, await snapshotBefore(log));
    check?.(log, lost);
    return await copyOf(log, to);
  });
}

/** Opens the log of a node that may be running, and repeats `copy` if the node trims it meanwhile. */
export async function withIntactLog<T>(
  from: string,
  copy: (log: ReadableLog) => Promise<T>,
  select: (log: ReadableLog) => ReadableLog = (log) => log,
): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    const log = select(await openToRead(from, "running"));
    try {
      const [corruptRange] = log.recovered.corruptIndexes;
      if (corruptRange !== undefined) {
        const text = `entries ${corruptRange.first} to ${corruptRange.last} cannot be read: back up another node`;
        throw new LogError("damaged", text, { retry: "never" });
      }
      return await copy(log);
    } catch (error) {
      // The node may have trimmed entries that we had yet to copy. The next attempt starts after them.
      const mayBeTrimmed = error instanceof LogError && ["damaged", "bad-configuration"].includes(error.code);
      if (!log.isRunning || !mayBeTrimmed || attempt === readAttemptsMax) throw error;
    } finally {
      await log.close();
    }
  }
}

async function copyOf(log: ReadableLog, to: string): Promise<Backup> {
  const { group, cluster, node, voters } = log.identity;
  const { start, end } = log.recovered;
  const location = locationFor(to, log.location);
  removeUnfinished(location);
  await copyLog(logSourceOf(log, end.index), {
    root: location.root,
    name: unfinishedName(location),
    identity: { cluster, node, voters, stage: "wiped" },
    last: end.index,
    committed: log.store.meta.record.committed?.previous.index ?? -1,
    small: true,
  });
  putInPlace(location, undefined);
  return { group, node, first: start.index + 1, last: end.index };
}
