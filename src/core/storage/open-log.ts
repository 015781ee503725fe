import type { LogEnd } from "../base/entry.ts";
import { emptyLogEnd } from "../base/entry.ts";
import { LogError } from "../base/errors.ts";
import type { Task } from "../base/task.ts";
import { wait } from "../base/task.ts";
import type { Disk } from "../io/disk.ts";
import { isFull } from "../io/disk.ts";
import type { ReadCheckpoint } from "./checkpoint.ts";
import { Checkpoint } from "./checkpoint.ts";
import { placeOf } from "./format.ts";
import type { Identity } from "./identity.ts";
import { checkIdentity, identityName, readIdentity, writeIdentity } from "./identity.ts";
import { LogFiles } from "./log-files.ts";
import type { MetaRecord } from "./meta.ts";
import { noCut } from "./meta.ts";
import type { MetaFile } from "./meta-file.ts";
import { createMeta, metaName, openMeta } from "./meta-file.ts";
import type { StoreOptions } from "./options.ts";
import type { Outline } from "./outline.ts";
import { isAsOutlined, readingStart } from "./outline.ts";
import type { Recovery } from "./recover-log.ts";
import { recoverLog, switchToSnapshot } from "./recover-log.ts";
import { Replay } from "./replay.ts";
import { scanLog } from "./scan-log.ts";
import { segmentNumber, unfinishedNumber } from "./segment.ts";
import { isSnapshotName, SnapshotFiles } from "./snapshot-files.ts";
import type { StoreEvents } from "./store-events.ts";

/** A directory that was recovered: everything told here is durable. */
export interface OpenedLog extends Recovery {
  readonly files: LogFiles;
  readonly meta: MetaFile;
  /** The last committed entry that was handed on while the log was read; -1 for none. */
  readonly replayed: number;
  /** The directory was empty and has been made. */
  readonly created: boolean;
  readonly snapshots: SnapshotFiles;
  readonly checkpoint: Checkpoint;
  /** What the latest snapshot holds, which the state was restored from; the end of an empty log for none. */
  readonly restored: LogEnd;
  /** The log was read from behind this one on. What is before was found whole by an earlier process. */
  readonly readFrom: LogEnd;
}

/** What is told while a log is opened. */
type OpeningEvents = Pick<StoreEvents, "replay" | "restore" | "configured" | "progress">;

/** Opens a log's directory, or makes it. The order of making is: identity, first segment, meta; each durable before the next. */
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
  if (created && used) throw damaged(`${directory}/${identityName} is missing beside a log`);
  if (created) yield* writeIdentity(disk, directory, newIdentity());
  const identity = yield* readIdentity(disk, directory);
  checkIdentity(identity, { ...options, cluster: options.cluster ?? "", voters: options.voters });
  const files = new LogFiles(disk, directory, options, identity);
  const numbers = names.map(segmentNumber).filter((number) => number !== undefined);
  let meta: MetaFile | undefined;
  try {
    for (const number of numbers) files.segments.set(number, yield* files.open(number));
    if (!names.includes(metaName)) {
      // A directory has its meta file before it is anything but empty.
      if (identity.stage !== "empty") throw damaged(`${directory}/${metaName} is missing`);
      yield* finishCreation(files, options);
    }
    meta = yield* openMeta(disk, directory, files.seed, metaFailed);
    const opened = yield* readDirectory(files, meta, names, { options, events });
    return { files, meta, created, ...opened };
  } catch (error) {
    if (meta !== undefined) yield* meta.close();
    yield* files.close();
    throw error;
  }
}

/**
 * Reads what the directory holds:
 * 1. Where the log begins. Segments before that place go.
 * 2. The latest state that is whole, of the snapshots and the checkpoint.
 * 3. The log. What is committed behind that state is handed on meanwhile.
 *
 * A log that does not lead to the snapshot was about to be replaced by it, and is now.
 */
function* readDirectory(
  files: LogFiles,
  meta: MetaFile,
  names: readonly string[],
  { options, events }: { readonly options: StoreOptions; readonly events: OpeningEvents },
): Task<Omit<OpenedLog, "files" | "meta" | "created">> {
  const { directory, disk } = files;
  const unfinished = names.map(unfinishedNumber).filter((number) => number !== undefined);
  const { committed, meta: known, start } = meta.record;
  if (start !== undefined) {
    files.start = { place: placeOf(start.position), end: start.previous };
    yield* files.removeTrimmed();
  }
  const snapshots = new SnapshotFiles(disk, directory);
  yield* snapshots.open(names);
  const checkpoint = new Checkpoint(files);
  const stored = { files, snapshots, checkpoint, names };
  const { restored, outline } = yield* restoreState(stored, meta.record, events.restore);
  // A log that is known to differ from the others' is for nobody to apply.
  const replayTo = known.divergedAt === undefined ? committed?.previous : undefined;
  const replay = new Replay(replayTo, events.replay, restored, events.configured);
  const reading = { replay, outline, progress: events.progress };
  let recovered = yield* recoverLog(files, meta, { options, unfinished, reading });
  const { end, holes } = recovered.scan;
  // The state is lost, and with it what the first entries came to. A peer's snapshot mends that.
  if (restored.index < files.start.end.index)
    holes.add({ before: restored, after: files.start.end, extents: [], batch: undefined });
  const holds = !replay.differs && end.index >= restored.index;
  if (!holds) recovered = yield* switchToSnapshot(files, meta, { ...recovered, options }, restored);
  const read = holds ? outline : undefined;
  // The next opening is to know of the same damage.
  if (read === undefined || recovered.scan.holes.all.length > 0) yield* checkpoint.remove();
  const readFrom = readingStart(files, read).end;
  const states = { replayed: replay.index, snapshots, checkpoint, restored, readFrom };
  return { ...recovered, ...states };
}

interface Stored {
  readonly files: LogFiles;
  readonly snapshots: SnapshotFiles;
  readonly checkpoint: Checkpoint;
  /** Of all files in the directory. */
  readonly names: readonly string[];
}

/**
 * Hands on the latest state that is whole, of the snapshots and the checkpoint.
 * @returns what it holds, and an outline of what need not be read then; undefined where all has to be.
 */
function* restoreState(
  { files, snapshots, checkpoint, names }: Stored,
  record: MetaRecord,
  restore: StoreEvents["restore"],
): Task<{ readonly restored: LogEnd; readonly outline: Outline | undefined }> {
  const first = files.start.end;
  if (restore === undefined) return { restored: first, outline: undefined };
  const kept = yield* checkpoint.read(names);
  const restored = yield* restoreLatest(kept, first, snapshots, restore);
  const isUsable =
    kept !== undefined &&
    record.meta.divergedAt === undefined &&
    readingStart(files, kept.outline).end.index <= restored.index &&
    (yield* isAsOutlined(files, kept.outline, record));
  return { restored, outline: isUsable ? kept.outline : undefined };
}

function* restoreLatest(
  checkpoint: ReadCheckpoint | undefined,
  first: LogEnd,
  snapshots: SnapshotFiles,
  restore: NonNullable<StoreEvents["restore"]>,
): Task<LogEnd> {
  const latest = Math.max(first.index, snapshots.all.at(-1)?.end.index ?? -1);
  const ahead = checkpoint !== undefined && checkpoint.end.index > latest;
  for (const state of [...snapshots.all, ...(ahead ? [checkpoint] : [])].reverse()) {
    if (state.end.index < first.index) break;
    const isOwn = "chunks" in state;
    try {
      restore(isOwn ? state.chunks : yield* snapshots.read(state));
      return state.end;
    } catch (error) {
      // A checkpoint of a later build is as good as none.
      if (!(error instanceof LogError) || (error.code !== "damaged" && !isOwn)) throw error;
    }
  }
  return emptyLogEnd;
}

/** Closes every file of a log, in which nothing is under way any more. */
export function* closeOpened({
  files,
  meta,
  spare,
}: Pick<OpenedLog, "files" | "meta" | "spare">): Task<void> {
  if (spare !== undefined) yield* wait<void>((done) => spare.file.close(done));
  yield* meta.close();
  yield* files.close();
}

/** A full disk is a fault that callers know by its own code. */
export function openFault(error: Error | undefined): Error {
  if (error !== undefined && isFull(error)) {
    return new LogError("disk-full", error.message, { cause: error });
  }
  return error ?? new LogError("disk-error", "the log could not be opened");
}

function damaged(message: string): LogError {
  return new LogError("damaged", message, { retry: "never" });
}

/** Makes what a crash may have left undone when the directory was made. Nothing can have been promised yet. */
function* finishCreation(files: LogFiles, options: StoreOptions): Task<void> {
  const scan = yield* scanLog(files, { cut: noCut }, options);
  if (scan.end.index >= 0 || scan.dirty.size > 0 || scan.holes.all.length > 0) {
    throw damaged(`${files.directory}/${metaName} is missing beside a log`);
  }
  yield* files.removeUnfinished();
  yield* files.remove([...files.segments.values()]);
  files.segments.set(0, yield* files.create(0));
  yield* createMeta(files.disk, files.directory, files.seed);
}
