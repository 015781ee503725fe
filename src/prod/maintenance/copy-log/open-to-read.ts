import { bodyOf, type Entry } from "../../../core/base/entry.ts";
import { LogError } from "../../../core/base/errors.ts";
import { type Task, wait } from "../../../core/base/task.ts";
import { changeOf } from "../../../core/commitlog/group-entry.ts";
import { DiskFault, type DiskLock } from "../../../core/io/disk.ts";
import { firstAndLast, type IndexSpan, indexRange, subtract } from "../../../core/storage/entry-range.ts";
import { type Identity, identityName, readIdentity } from "../../../core/storage/format/identity.ts";
import { segmentNumber } from "../../../core/storage/format/segment.ts";
import type { ReadResult } from "../../../core/storage/log-reader.ts";
import type { LogStore } from "../../../core/storage/log-store.ts";
import { metaName } from "../../../core/storage/meta-file.ts";
import { defaultStoreLimits } from "../../../core/storage/options.ts";
import { type Opened, openStore, type Recovered } from "../../../core/storage/recovery/open-store.ts";
import type { LogEntry } from "../../clients/common/client-options.ts";
import { OverlayDisk } from "../../platform/ports/overlay-disk.ts";
import { promised, promisedTask } from "../../platform/process/promised.ts";
import { findLog, type LogLocation } from "../../runtime/data-directory/find-log.ts";

const readBytesMax = 1_024 * 1_024;
/** The active segment and the preallocated one. */
const changingSegments = 2;
/** How often to try reading a log whose node is deleting old segments concurrently. */
export const readAttemptsMax = 4;

/** A log opened in place. Its directory is not modified: writes made by recovery are kept in memory. */
export interface ReadableLog {
  readonly location: LogLocation;
  readonly identity: Identity;
  /** Its `start` and `corruptIndexes` take the backfill files into account. */
  readonly recovered: Recovered;
  /** The index before the group's first entry, as far as entries in the segments have moved it. */
  readonly startIndex: number;
  readonly store: LogStore;
  /** Whether another process is using the directory. */
  readonly isRunning: boolean;
  close(): Promise<void>;
}

/**
 * Opens the log in a node's directory, regardless of the state of its group. It runs normal startup recovery,
 * in memory. The last entries may or may not have been committed.
 * @param use whether another process may be using the directory. If so, the log is read as of this call.
 * @throws LogError directory-in-use, bad-configuration (there is no log), damaged, disk-error.
 */
export async function openToRead(directory: string, use: "running" | "stopped"): Promise<ReadableLog> {
  for (let attempt = 1; ; attempt++) {
    let log: ReadableLog | undefined;
    try {
      log = await openOnce(directory, use);
      if (!log.isRunning || log.recovered.corruptIndexes.length === 0 || attempt === readAttemptsMax)
        return log;
      await log.close();
    } catch (error) {
      // A node that trims its log may delete files while we read.
      const fault = faultOf(directory, error as Error);
      const mayBeTransient =
        fault instanceof LogError && ["damaged", "bad-configuration"].includes(fault.code);
      if (
        use !== "running" ||
        !mayBeTransient ||
        findLog(directory) === undefined ||
        attempt === readAttemptsMax
      )
        throw fault;
    }
  }
}

async function openOnce(directory: string, use: "running" | "stopped"): Promise<ReadableLog> {
  const location = findLog(directory);
  if (location === undefined) throw new DiskFault("missing", `no log in ${directory}`);
  const { root, name } = location;
  const disk = new OverlayDisk(root);
  const identity = await promisedTask(readIdentity(disk, name));
  const lock = await lockUnlessRunning(disk, use);
  try {
    const isRunning = lock === undefined;
    if (isRunning) freeze(disk, name);
    const options = { ...defaultStoreLimits, ...identity, directory: name };
    let startIndex = -1;
    const configured = (entry: Entry): void => {
      const change = changeOf(entry);
      if (change?.kind === "start") startIndex = Math.max(startIndex, change.before.index);
    };
    const events = { synced: () => undefined, saved: () => undefined, failed: () => undefined, configured };
    const { store, recovered } = await promised<Opened>((done) =>
      openStore(disk, options, () => identity, events, done),
    );
    const close = async (): Promise<void> => {
      await new Promise<void>((resolve) => store.close(resolve));
      await release(lock);
    };
    return {
      location,
      identity,
      recovered: withBackfill(recovered, store),
      startIndex,
      store,
      isRunning,
      close,
    };
  } catch (error) {
    await release(lock);
    throw error;
  }
}

function withBackfill(recovered: Recovered, { backfill, contiguousStart }: LogStore): Recovered {
  const { start, corruptIndexes, terms } = recovered;
  const corrupt = corruptIndexes.map(({ first, last }) => indexRange(first, last));
  return {
    ...recovered,
    start: contiguousStart,
    terms: [{ firstIndex: start.index, term: start.term }, ...terms],
    corruptIndexes: subtract(corrupt, backfill.ranges).map(firstAndLast),
  };
}

async function lockUnlessRunning(
  disk: OverlayDisk,
  use: "running" | "stopped",
): Promise<DiskLock | undefined> {
  try {
    return await promised<DiskLock>((done) => disk.lock("", done));
  } catch (error) {
    if (use === "running" && error instanceof DiskFault && error.code === "locked") return undefined;
    throw error;
  }
}

async function release(lock: DiskLock | undefined): Promise<void> {
  if (lock !== undefined) await promised<void>((done) => lock.release(done));
}

/**
 * Captures the files that a running node still modifies, so that the directory looks as if the node had been
 * killed at this moment. Metadata that refers to synced records is captured before the records, and newer
 * segments before older ones, so that nothing refers to data that we lack.
 */
function freeze(disk: OverlayDisk, name: string): void {
  disk.freezeFile(`${name}/${identityName}`);
  disk.freezeFile(`${name}/${metaName}`);
  const numbers = (one: string): number => segmentNumber(one) ?? -1;
  const segments = disk.freezeList(name).filter((one) => numbers(one) >= 0);
  segments.sort((a, b) => numbers(b) - numbers(a));
  for (const one of segments.slice(0, changingSegments)) disk.freezeFile(`${name}/${one}`);
}

/** At least one entry. @throws LogError damaged. */
export function* readBatch({ store }: ReadableLog, from: number, last: number): Task<readonly Entry[]> {
  return (yield* wait<ReadResult>((done) => store.read(from, { last, bytesMax: readBytesMax }, done)))
    .entries;
}

/** The log's entries starting at an index, in batches. @throws LogError damaged. */
export async function* readEntries(
  log: ReadableLog,
  from: number,
  last: number,
): AsyncGenerator<readonly Entry[], void, undefined> {
  for (let next = from; next <= last;) {
    const entries = await promisedTask(readBatch(log, next, last));
    yield entries;
    next += entries.length;
  }
}

/** The entries that a directory holds, whether or not they are committed. */
export function heldSpan({ recovered }: ReadableLog): IndexSpan {
  return { first: recovered.start.index + 1, last: recovered.end.index };
}

/**
 * The client entries in a node's directory.
 * @param select chooses the indexes, or throws to refuse the log.
 * @throws LogError as `openToRead`.
 */
export async function* readClientEntries(
  directory: string,
  select: (log: ReadableLog) => Promise<IndexSpan> | IndexSpan = heldSpan,
): AsyncGenerator<LogEntry, void, undefined> {
  const log = await openToRead(directory, "running");
  const { end } = log.recovered;
  try {
    const { first, last } = await select(log);
    for await (const entries of readEntries(log, first, last))
      for (const entry of entries) if (entry.kind === "data") yield shown(entry);
  } catch (error) {
    if (!(error instanceof LogError) || error.code !== "damaged") throw faultOf(directory, error as Error);
    const text = `${error.message}; the log continues to ${end.index}: use --from to read past them`;
    throw new LogError("damaged", text, { retry: "never", cause: error });
  } finally {
    await log.close();
  }
}

function shown(entry: Entry): LogEntry {
  return { index: entry.index, term: entry.term, data: bodyOf(entry).slice() };
}

/** Converts a disk error into an error for the user. */
export function faultOf(directory: string, error: Error): Error {
  if (!(error instanceof DiskFault)) return error;
  if (error.code === "locked") return new LogError("directory-in-use", error.message, { cause: error });
  if (error.code === "full") return new LogError("disk-full", error.message, { cause: error });
  const { code } = (error.cause ?? {}) as NodeJS.ErrnoException;
  if (code === "EACCES" || code === "EPERM")
    return new LogError("bad-configuration", `no permission to read ${directory}: ${error.message}`, {
      cause: error,
    });
  if (error.code !== "missing")
    return new LogError("disk-error", `${directory}: ${error.message}`, { cause: error });
  const text = `${directory} does not contain a node's log; specify the node's storePathRootDir or, for a metadata server, its dataLogDir if that is set, and otherwise its dataDir`;
  return new LogError("bad-configuration", text, { cause: error });
}
