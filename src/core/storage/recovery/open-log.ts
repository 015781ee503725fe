import { emptyLogEnd, type LogEnd } from "../../base/entry.ts";
import { LogError } from "../../base/errors.ts";
import { type Task, wait } from "../../base/task.ts";
import { type Disk, DiskFault, isFull } from "../../io/disk.ts";
import { BackfillFiles } from "../backfill-files.ts";
import { Checkpoint, type ReadCheckpoint } from "../checkpoint.ts";
import { type CorruptRangeEnds, mayHideConflict } from "../corruption.ts";
import { toFilePosition } from "../format/format.ts";
import {
  checkIdentity,
  type Identity,
  identityName,
  readIdentity,
  writeIdentity,
} from "../format/identity.ts";
import { matchesManifest, recoveryStart, type SegmentManifest } from "../format/manifest.ts";
import { type MetaRecord, noTruncation } from "../format/meta.ts";
import { tableNumber } from "../format/offset-table.ts";
import { segmentNumber, unfinishedNumber } from "../format/segment.ts";
import { LogFiles } from "../log-files.ts";
import { createMeta, type MetaFile, metaName, openMeta } from "../meta-file.ts";
import { firstSegmentBytes, type StoreOptions } from "../options.ts";
import { continues } from "../scanner.ts";
import { isSnapshotName, SnapshotFiles } from "../snapshot-files.ts";
import type { StoreEvents } from "../store-types.ts";
import type { OpenedLog } from "./opened-log.ts";
import { recoverLog, switchToSnapshot } from "./recover-log.ts";
import { Replay } from "./replay.ts";
import { scanLog } from "./scan-log.ts";

/** The callbacks used during recovery. */
type OpeningEvents = Pick<StoreEvents, "identified" | "replay" | "restorer" | "configured" | "progress">;

/**
 * Opens or creates a log directory. Creation writes the identity, the first segment and the meta file, in
 * that order and each durably.
 */
export function* openLog(
  disk: Disk,
  options: StoreOptions,
  newIdentity: () => Identity,
  metaFailed: (error: Error, operation: string) => void,
  events: OpeningEvents = {},
): Task<OpenedLog> {
  const { directory } = options;
  yield* wait<void>((done) => disk.makeDirectory(directory, done));
  const names = yield* wait<readonly string[]>((done) => disk.list(directory, done));
  const created = !names.includes(identityName);
  const used = names.some(
    (name) => name === metaName || isSnapshotName(name) || segmentNumber(name) !== undefined,
  );
  if (created && used) throw corruptionError(`${directory}/${identityName} is missing beside a log`);
  if (created) yield* writeIdentity(disk, directory, newIdentity());
  const identity = yield* readIdentity(disk, directory);
  checkIdentity(identity, { ...options, cluster: options.cluster ?? "", voters: options.voters });
  const files = new LogFiles(disk, directory, options, identity);
  const { identified } = events;
  if (identified !== undefined)
    yield* wait<void>((done) => identified(files.seed, () => done(undefined, undefined)));
  const numbers = names.map(segmentNumber).filter((number) => number !== undefined);
  let meta: MetaFile | undefined;
  try {
    yield* files.openAll(numbers);
    if (!names.includes(metaName)) {
      // The meta file is created before the directory leaves the `empty` stage.
      if (identity.stage !== "empty") throw corruptionError(`${directory}/${metaName} is missing`);
      yield* finishCreation(files, options);
    }
    meta = yield* openMeta(disk, directory, files.seed, metaFailed);
    const opened = yield* readDirectory(files, meta, names, { options, events });
    const tabled = names.map(tableNumber).filter((number) => number !== undefined);
    return { files, meta, created, tabled, ...opened };
  } catch (error) {
    if (meta !== undefined) yield* meta.close();
    yield* files.close();
    throw error;
  }
}

/**
 * Recovers the directory:
 * 1. Find the start of the log, and remove earlier segments.
 * 2. Restore the latest valid state from the snapshots or the checkpoint.
 * 3. Read the log, replaying committed entries after that state.
 *
 * If the log does not lead to the snapshot, a replacement was interrupted, and is completed now.
 */
function* readDirectory(
  files: LogFiles,
  meta: MetaFile,
  names: readonly string[],
  { options, events }: { readonly options: StoreOptions; readonly events: OpeningEvents },
): Task<Omit<OpenedLog, "files" | "meta" | "created" | "tabled">> {
  const { directory, disk } = files;
  const unfinished = names.map(unfinishedNumber).filter((number) => number !== undefined);
  const { committed, meta: known, start } = meta.record;
  if (start !== undefined) {
    files.start = { filePosition: toFilePosition(start.position), end: start.previous };
    yield* files.removeTrimmed();
  }
  const snapshots = new SnapshotFiles(disk, directory, options.snapshotReadBytes);
  yield* snapshots.open(names);
  yield* skipUndecidedSnapshots(files, meta.record, snapshots, options);
  const backfill = new BackfillFiles(
    { disk, seed: files.seed, readBytesMax: options.readBytesMax },
    directory,
  );
  yield* backfill.open(names);
  const checkpoint = new Checkpoint(files);
  const stored = { files, snapshots, checkpoint, names };
  const { restored, manifest } = yield* restoreState(stored, meta.record, events.restorer);
  // Never apply a log that is known to have diverged.
  const replayTo = known.divergedAt === undefined ? committed?.previous : undefined;
  const replay = new Replay(replayTo, events.replay, restored, events.configured);
  const reading = { replay, manifest: manifest, progress: events.progress };
  let recovered = yield* recoverLog(files, meta, { options, unfinished, reading });
  const { end, corruptRanges } = recovered.scan;
  const differs = replay.differs || excludes(corruptRanges.at(restored.index), restored);
  // The state that covers the trimmed entries is lost. A peer's snapshot will repair it.
  if (restored.index < files.start.end.index)
    corruptRanges.add({
      before: restored,
      after: files.start.end,
      extents: [],
      batch: undefined,
      stateLost: true,
    });
  const reachesSnapshot = !differs && end.index >= restored.index;
  if (!reachesSnapshot) recovered = yield* switchToSnapshot(files, meta, { ...recovered, options }, restored);
  const read = reachesSnapshot ? manifest : undefined;
  // Remove the checkpoint, so that the next recovery finds the same corruption.
  if (read === undefined || recovered.scan.corruptRanges.all.length > 0) yield* checkpoint.remove();
  const readFrom = recoveryStart(files, read).end;
  const states = { replayed: replay.index, snapshots, backfill, checkpoint, restored, readFrom };
  return { ...recovered, ...states };
}

/**
 * A crash may have interrupted the replacement of a log that conflicts with a received snapshot. If corruption now
 * hides whether it does, the snapshot is not used: the node repairs its log, or fetches a later one.
 */
function* skipUndecidedSnapshots(
  files: LogFiles,
  record: MetaRecord,
  snapshots: SnapshotFiles,
  options: StoreOptions,
): Task<void> {
  const marked = record.committed?.previous ?? emptyLogEnd;
  const committed = marked.index > files.start.end.index ? marked : files.start.end;
  // Only a change of term since then makes the extra scan necessary.
  const candidates = snapshots.all.filter(
    ({ end }) => end.index > committed.index && end.term > committed.term,
  );
  if (candidates.length === 0) return;
  const { corruptRanges } = yield* scanLog(files, record, options);
  for (const snapshot of candidates)
    if (corruptRanges.all.some((range) => mayHideConflict(range, snapshot.end, committed.index)))
      snapshots.markCorrupt(snapshot);
}

/** Whether the ends of the corrupt range that hides an entry prove that it is not the one that `end` describes. */
function excludes(range: CorruptRangeEnds | undefined, end: LogEnd): boolean {
  if (range === undefined) return false;
  const { before, after } = range;
  return after.index === end.index ? !continues(after, end) : end.term < before.term || end.term > after.term;
}

interface Stored {
  readonly files: LogFiles;
  readonly snapshots: SnapshotFiles;
  readonly checkpoint: Checkpoint;
  /** The names of all files in the directory. */
  readonly names: readonly string[];
}

/**
 * Restores the latest valid state from the snapshots or the checkpoint.
 * @returns its end, and the manifest of the segments that need not be read; undefined if all must be.
 */
function* restoreState(
  { files, snapshots, checkpoint, names }: Stored,
  record: MetaRecord,
  restorer: StoreEvents["restorer"],
): Task<{ readonly restored: LogEnd; readonly manifest: SegmentManifest | undefined }> {
  const first = files.start.end;
  if (restorer === undefined) return { restored: first, manifest: undefined };
  const savedCheckpoint = yield* checkpoint.read(names);
  const restored = yield* restoreLatest(savedCheckpoint, first, snapshots, restorer);
  const isUsable =
    savedCheckpoint !== undefined &&
    record.meta.divergedAt === undefined &&
    recoveryStart(files, savedCheckpoint.manifest).end.index <= restored.index &&
    (yield* matchesManifest(files, savedCheckpoint.manifest, record));
  return { restored, manifest: isUsable ? savedCheckpoint.manifest : undefined };
}

function* restoreLatest(
  checkpoint: ReadCheckpoint | undefined,
  first: LogEnd,
  snapshots: SnapshotFiles,
  newRestorer: NonNullable<StoreEvents["restorer"]>,
): Task<LogEnd> {
  const latest = Math.max(first.index, snapshots.all.at(-1)?.end.index ?? -1);
  const ahead = checkpoint !== undefined && checkpoint.end.index > latest;
  for (const state of [...snapshots.all, ...(ahead ? [checkpoint] : [])].reverse()) {
    if (state.end.index < first.index) break;
    const isCheckpoint = "manifest" in state;
    try {
      const restorer = newRestorer();
      const take = (chunk: Uint8Array): void => restorer.add(chunk);
      yield* isCheckpoint ? state.stream(take) : snapshots.stream(state, take);
      restorer.install();
      return state.end;
    } catch (error) {
      // Ignore a checkpoint that is unreadable or from a later version.
      if (isCheckpoint && error instanceof DiskFault) continue;
      if (!(error instanceof LogError) || (error.code !== "damaged" && !isCheckpoint)) throw error;
      if (!isCheckpoint) snapshots.markCorrupt(state);
    }
  }
  return emptyLogEnd;
}

/** Closes all files of an idle log. */
export function* closeOpened({
  files,
  meta,
  spare,
}: Pick<OpenedLog, "files" | "meta" | "spare">): Task<void> {
  if (spare !== undefined) yield* wait<void>((done) => spare.file.close(done));
  yield* meta.close();
  yield* files.close();
}

/** Maps a full disk to the fault code `disk-full`. */
export function openFault(error: Error | undefined): Error {
  if (error !== undefined && isFull(error)) {
    return new LogError("disk-full", error.message, { cause: error });
  }
  return error ?? new LogError("disk-error", "the log could not be opened");
}

function corruptionError(message: string): LogError {
  return new LogError("damaged", message, { retry: "never" });
}

/** Completes a directory creation that a crash interrupted. Nothing can have been acknowledged yet. */
function* finishCreation(files: LogFiles, options: StoreOptions): Task<void> {
  const scan = yield* scanLog(files, { lastTruncation: noTruncation }, options);
  if (scan.end.index >= 0 || scan.dirty.size > 0 || scan.corruptRanges.all.length > 0) {
    throw corruptionError(`${files.directory}/${metaName} is missing beside a log`);
  }
  yield* files.removeUnfinished();
  yield* files.remove([...files.segments.values()]);
  files.segments.set(0, yield* files.create(0, firstSegmentBytes(options)));
  yield* createMeta(files.disk, files.directory, files.seed);
}
