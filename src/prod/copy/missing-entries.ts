import { endOf } from "../../core/base/entry.ts";
import { LogError } from "../../core/base/errors.ts";
import { describeEntries, type IndexSpan, indexRange, subtract } from "../../core/storage/entry-range.ts";
import { continues } from "../../core/storage/scanner.ts";
import { promisedTask } from "../base/promised.ts";
import { type LogSource, snapshotBefore } from "./copy-log.ts";
import { recoverableLogOf } from "./new-group.ts";
import { type ReadableLog, readBatch, readEntries } from "./open-to-read.ts";

/** The retained entries before the first that a copy of a directory would have. */
export interface MissingEntries extends IndexSpan {
  /** Whether its node has concluded that no member has those that it lacks. */
  readonly isLost: boolean;
}

/** @returns undefined if the directory is a complete copy. @throws LogError damaged. */
export async function missingEntries(log: ReadableLog): Promise<MissingEntries | undefined> {
  const { store, recovered, startIndex } = log;
  const last = recovered.start.index;
  if (last <= startIndex) return undefined;
  // The group's start may have moved before the first segment.
  const base = await snapshotBefore({ store, recovered: { ...recovered, start: store.start } });
  const first = Math.max(startIndex, base?.state.start.index ?? -1) + 1;
  if (first > last) return undefined;
  const fetchable = subtract([indexRange(first, last)], [...store.backfill.ranges, ...store.backfill.lost]);
  return { first, last, isLost: fetchable.length === 0 };
}

/**
 * @returns the entries that a copy lacks because no member has some of them.
 * @throws LogError unavailable if another member may have them.
 */
export async function refuseIncomplete(log: ReadableLog): Promise<IndexSpan | undefined> {
  const missing = await missingEntries(log);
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
