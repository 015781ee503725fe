import { existsSync } from "node:fs";
import { endOf } from "../../../core/base/entry.ts";
import { LogError } from "../../../core/base/errors.ts";
import { derivedDirectoryOf } from "../../../core/node/group.ts";
import {
  describeEntries,
  type IndexRange,
  type IndexSpan,
  indexRange,
  intersect,
  subtract,
} from "../../../core/storage/entry-range.ts";
import { continues } from "../../../core/storage/scanner.ts";
import { promisedTask } from "../../platform/process/promised.ts";
import { type BaseSnapshot, type LogSource, snapshotBefore } from "./copy-log.ts";
import { recoverableLogOf } from "./new-group.ts";
import { type ReadableLog, readBatch, readEntries } from "./open-to-read.ts";

/** The retained entries before the first that a copy of a directory would have. */
export interface MissingEntries extends IndexSpan {
  /** Whether its node has concluded that no member has those that it lacks. */
  readonly isLost: boolean;
}

/** @returns undefined if the directory is a complete copy. @throws LogError damaged. */
export async function missingEntries(log: ReadableLog): Promise<MissingEntries | undefined> {
  const { store, recovered } = log;
  const last = recovered.start.index;
  const first = (await groupStartUpTo(log, last)) + 1;
  if (first > last) return undefined;
  const lacking = intersect([indexRange(first, last)], [...store.gaps, ...store.writer.corruptRanges.all]);
  return {
    first,
    last,
    isLost: subtract(lacking, [...store.backfill.ranges, ...store.backfill.lost]).length === 0,
  };
}

/** The index before the group's first entry, or any that is at least `enough` if that one is. */
async function groupStartUpTo(
  { store, recovered, startIndex }: ReadableLog,
  enough: number,
): Promise<number> {
  if (startIndex >= enough) return startIndex;
  // The start may have moved before the first segment.
  const base = await snapshotBefore({ store, recovered: { ...recovered, start: store.start } });
  return Math.max(startIndex, base?.state.start.index ?? -1);
}

/** The log after its last corrupt record, if each of those is lost on every member, or no longer retained. */
export function withoutLostRecords(log: ReadableLog): ReadableLog {
  const { store, recovered } = log;
  const corrupt = subtract(store.writer.corruptRanges.all, store.backfill.ranges);
  const start = corrupt.at(-1)?.after;
  const irrelevant = [...store.backfill.lost, indexRange(0, log.startIndex)];
  if (start === undefined || subtract<IndexRange["after"]>(corrupt, irrelevant).length > 0) return log;
  return { ...log, recovered: { ...recovered, start, corruptIndexes: [] } };
}

/**
 * A copy has no derived files, such as a broker's index. Its node rebuilds them from a snapshot at the group's start.
 * @returns why it could not; undefined if it could, or has no such files.
 */
export async function whyNotReplayable(
  log: ReadableLog,
  base: BaseSnapshot | undefined,
): Promise<string | undefined> {
  const { root, name } = log.location;
  const index = base?.snapshot.end.index ?? -1;
  if (
    !existsSync(derivedDirectoryOf({ directory: `${root}/${name}` })) ||
    (await groupStartUpTo(log, index)) >= index
  )
    return undefined;
  return `${log.identity.node} has no intact snapshot at the log's start, so a copy could not serve the messages up to entry ${index}`;
}

/**
 * @returns the entries that a copy lacks because no member has some of them.
 * @throws LogError unavailable if another member may have them, or the snapshot before them.
 */
export async function refuseIncomplete(
  log: ReadableLog,
  base: BaseSnapshot | undefined,
): Promise<IndexSpan | undefined> {
  const missing = await missingEntries(log);
  const obstacle = missing === undefined ? await whyNotReplayable(log, base) : undefined;
  const { start } = log.recovered;
  // Every member replays through a corrupt record whose loss was accepted, so no other would do better.
  if (obstacle !== undefined && start.index > log.store.contiguousStart.index)
    return { first: start.index, last: start.index };
  if (obstacle !== undefined) throw new LogError("unavailable", `${obstacle}. Back up another node`);
  if (missing === undefined || missing.isLost) return missing;
  const text = `${log.identity.node} is not a complete copy: it lacks some or all of ${describeEntries([missing])}. Back up another node, or wait until quorumlog status shows that it has fetched them`;
  throw new LogError("unavailable", text);
}

/** Extends a log at its start. @returns undefined unless `other` has the missing entries, and they lead to that log. */
export async function completedFrom(
  other: ReadableLog,
  source: LogSource,
  { first, last }: IndexSpan,
): Promise<LogSource | undefined> {
  const { start } = other.recovered;
  if (start.index >= first || recoverableLogOf(other).last < last) return undefined;
  const [entry] = await promisedTask(readBatch(other, last, last));
  if (entry === undefined || !continues(endOf(entry), source.start)) return undefined;
  return {
    ...source,
    start,
    async forEachBatch(visit) {
      for await (const entries of readEntries(other, start.index + 1, last)) await visit(entries);
      await source.forEachBatch(visit);
    },
  };
}
