import { bodyOf } from "../base/entry.ts";
import { LogError } from "../base/errors.ts";
import { pageBytes } from "../base/page-size.ts";
import { wait } from "../base/task.ts";
import { kibibyte } from "../base/units.ts";
import type { CommitLog } from "../commitlog/commit-log.ts";
import type { LogHistory } from "../commitlog/log-history.ts";
import { readSnapshot } from "../commitlog/log-snapshot.ts";
import { isMissing } from "../io/disk.ts";
import type { ReadResult } from "../storage/log-reader.ts";
import type { OpenedGroup } from "./open-group.ts";
import type { SnapshotTransfer } from "./snapshot/snapshot-transfer.ts";

/** Applying this much takes a few milliseconds. */
const readBytesMax = 256 * kibibyte;

export function logHistory(replica: {
  readonly opened: OpenedGroup;
  readonly commitLog: CommitLog;
  readonly snapshotTransfer: Pick<SnapshotTransfer, "discard">;
}): LogHistory {
  const { store } = replica.opened;
  const { commitLog } = replica;
  return {
    firstIndex: commitLog.start.index + 1,
    // Most callers want only `firstIndex`.
    get startingPoints() {
      const { contiguousStart } = store;
      return [-1, ...store.snapshots.all.map(({ end }) => end.index)].filter(
        (index) => index >= contiguousStart.index,
      );
    },
    *snapshotAt(index) {
      const snapshot = store.snapshots.all.find(({ end }) => end.index === index);
      if (snapshot === undefined)
        throw new LogError("unavailable", `the snapshot at entry ${index} has been removed`);
      try {
        return readSnapshot(yield* store.snapshots.read(snapshot)).program.state;
      } catch (error) {
        if (isMissing(error) || (error instanceof LogError && error.code === "damaged"))
          replica.snapshotTransfer.discard(snapshot);
        throw error;
      }
    },
    *read(first, last) {
      const limit = { last: Math.min(last, commitLog.appliedIndex), bytesMax: pageBytes(readBytesMax) };
      const { entries } = yield* wait<ReadResult>((done) => store.read(first, limit, done));
      const end = entries.at(-1);
      if (end === undefined) throw new LogError("unavailable", `entry ${first} is not on disk yet`);
      const commands = entries
        .filter(({ kind }) => kind === "data")
        .map((entry) => ({ index: entry.index, term: entry.term, body: bodyOf(entry) }));
      return { commands, last: end.index };
    },
  };
}
