import type { NodeId } from "../../base/brand.ts";
import { endOf, type LogEnd } from "../../base/entry.ts";
import { LogError } from "../../base/errors.ts";
import { type Task, wait } from "../../base/task.ts";
import { asFault } from "../../io/faults.ts";
import { runOf } from "../../storage/backfill-reader.ts";
import { firstAndLast, indexRange, subtract } from "../../storage/entry-range.ts";
import type { ReadResult } from "../../storage/log-reader.ts";
import type { LogStore } from "../../storage/log-store.ts";
import { continues } from "../../storage/scanner.ts";
import type { Completeness } from "./completeness.ts";

export interface KeepRetainedOptions {
  readonly store: LogStore;
  readonly completeness: Completeness;
  /** The size of a file. */
  readonly bytesMax: number;
  /** The last entry that this node knows to be committed. */
  commitIndex(): number;
  /** Whether the log has this entry, so that a snapshot of it does not replace the log. */
  mayContain(end: LogEnd): boolean;
  isStopped(): boolean;
}

/**
 * A snapshot that is later than the group's start is about to replace the log. This first copies the log's retained
 * entries to backfill files, because the sender may lack them, and so this may be their last copy.
 */
export function* keepRetained(options: KeepRetainedOptions, snapshot: LogEnd, sender: NodeId): Task<void> {
  const { store, completeness, bytesMax, commitIndex, mayContain, isStopped } = options;
  if (completeness.start.index >= snapshot.index || mayContain(snapshot)) return;
  let committed = store.meta.record.committed?.previous.index ?? -1;
  // The ends of the sender's gaps are committed, so the log is committed up to any of them that it has.
  const anchors =
    completeness
      .holdingsOf(sender)
      ?.gaps.map(({ after }) => after)
      .filter(({ index }) => index <= snapshot.index) ?? [];
  for (const anchor of anchors.filter(({ index }) => index > committed && index <= store.durableIndex)) {
    const [entry] = (yield* readIfIntact(store, anchor.index, anchor.index, 1))?.entries ?? [];
    if (entry !== undefined && continues(endOf(entry), anchor)) committed = anchor.index;
  }
  for (let next = 0; !mayContain(snapshot);) {
    if (isStopped()) throw new LogError("stopping", "the log is closing");
    const last = Math.min(store.durableIndex, Math.max(committed, commitIndex()), snapshot.index);
    const first = Math.max(next, completeness.start.index + 1, store.start.index + 1);
    const skipped = [...store.backfill.ranges, ...store.gaps, ...store.writer.corruptRanges.all];
    const [range] = subtract([indexRange(first, last)], skipped).map(firstAndLast);
    if (range === undefined) return;
    const found = yield* readIfIntact(store, range.first, range.last, bytesMax);
    if (found !== undefined) yield* store.backfill.write(runOf(found.before, found.entries));
    next = range.first + (found?.entries.length ?? 1);
  }
}

/** @returns undefined if the first entry is corrupt or was removed meanwhile. */
function* readIfIntact(
  store: LogStore,
  first: number,
  last: number,
  bytesMax: number,
): Task<ReadResult | undefined> {
  try {
    const found = yield* wait<ReadResult>((done) => store.read(first, { last, bytesMax }, done));
    return found.entries.length > 0 ? found : undefined;
  } catch (error) {
    if (error instanceof LogError) return undefined;
    // A failed read does not fail the log. The snapshot is fetched again.
    throw new LogError("unavailable", `entry ${first} cannot be read: ${asFault(error).message}`, {
      cause: error,
    });
  }
}
