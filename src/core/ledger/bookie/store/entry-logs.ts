import { LogError } from "../../../base/errors.ts";
import { runTask, type Task, wait } from "../../../base/task.ts";
import { type Disk, type DiskFile, isFull, removeFile } from "../../../io/disk.ts";
import { rethrowBug } from "../../../io/faults.ts";
import { OpenFiles, openSegmentsDefault } from "../../../storage/open-files.ts";
import { type CarriedRecord, copyEntries, selectForCompaction, selectForSpace } from "./compaction.ts";
import type { BookieDiskSpace, Pressure } from "./disk-space.ts";
import { EntryLog, type EntryLogHome, entryLogName, entryLogNumber, readEntryLog } from "./entry-log.ts";
import { addMemtable, type EntryLogWriter, writeFile } from "./entry-log-writer.ts";
import type { Findings } from "./findings.ts";
import type { Memtable } from "./memtable.ts";
import { EntryCache } from "./read-cache.ts";
import type { WritePace } from "./write-pace.ts";

export interface EntryLogsOptions {
  readonly space: BookieDiskSpace;
  readonly readCacheBytesMax: number;
  /** The ledgers that have not been deleted. */
  readonly ledgers: { has(ledgerId: bigint): boolean };
  readonly findings: Findings;
  /** Called for each log that is written. */
  createPace(): WritePace;
}

/** A memtable that is being written to a log. */
export interface Flush {
  readonly memtable: Pick<Memtable, "bytes">;
  readonly pace: Readonly<Pick<WritePace, "writtenBytes" | "writtenAt">>;
}

type Fill = (writer: EntryLogWriter) => Task<void>;

/** A set of logs that compaction replaces with a single one. */
interface Compaction {
  readonly from: ReadonlySet<EntryLog>;
  /** The replacement, once it is written. The next checkpoint lists it. */
  log: EntryLog | undefined;
}

/** The logs that the next checkpoint will list. */
export interface LogsChange {
  readonly logs: readonly EntryLog[];
  /** The compaction that this change completes. */
  readonly compaction: Compaction | undefined;
}

/**
 * A bookie's entry logs. Reads them, compacts them, and deletes those that the checkpoint no longer lists.
 */
export class EntryLogs {
  /** Set exactly while `add` runs. Only a checkpoint calls it, so there is at most one. */
  flush: Flush | undefined;
  private readonly disk: Disk;
  private readonly options: EntryLogsOptions;
  private readonly cache: EntryCache;
  private readonly files: OpenFiles;
  /** Oldest first. If recovery has rewritten an entry, the newest copy wins. */
  private logs: readonly EntryLog[] = [];
  private nextNumber: number;
  private compaction: Compaction | undefined;
  /** Limits the live bytes of the next compaction, after one has run out of disk space. */
  private compactedBytesMax = Number.POSITIVE_INFINITY;
  /** A compaction would free space, but there is too little to run it. */
  needsRoom = false;
  private isClosing = false;
  private onCompacted: (() => void) | undefined;

  private constructor(disk: Disk, options: EntryLogsOptions, numbers: readonly number[]) {
    this.disk = disk;
    this.options = options;
    this.cache = new EntryCache(options.readCacheBytesMax);
    this.files = new OpenFiles(disk, openSegmentsDefault);
    this.nextNumber = 1 + numbers.reduce((highest, number) => Math.max(highest, number), -1);
  }

  /** @param numbers the logs that the checkpoint lists. @throws LogError damaged. */
  static *open(disk: Disk, options: EntryLogsOptions, numbers: readonly number[]): Task<EntryLogs> {
    const all = new EntryLogs(disk, options, numbers);
    const logs: EntryLog[] = [];
    const found = yield* findEntryLogs(disk, options.space.directories);
    for (const number of numbers) {
      const directory = found.get(number);
      if (directory === undefined) {
        const text = `the checkpoint lists the entry log ${entryLogName(number)}, which is missing`;
        throw new LogError("damaged", text, { retry: "never" });
      }
      const path = `${directory}/${entryLogName(number)}`;
      const file = yield* wait<DiskFile>((done) => disk.open(path, "existing", done));
      logs.push(yield* readEntryLog(number, all.files.adopt(path, file), all.homeIn(directory)));
    }
    for (const log of logs) all.forgetDeleted(log);
    all.logs = logs;
    return all;
  }

  /**
   * Deletes the logs that the checkpoint does not list: a crash left them partly written or about to be
   * deleted. The caller has replayed the journal from the checkpoint on, which proves that they hold no other
   * data.
   */
  *removeOrphans(): Task<void> {
    const { disk } = this;
    const { directories } = this.options.space;
    const listed = new Set(this.logs.map(({ number }) => number));
    for (const [number, directory] of yield* findEntryLogs(disk, directories))
      if (!listed.has(number)) yield* removeFile(disk, `${directory}/${entryLogName(number)}`);
    // The number of a deleted log may be used again in another directory, so a crash must not bring it back.
    for (const directory of directories.length > 1 ? directories : [])
      yield* wait<void>((done) => disk.syncDirectory(directory, done));
  }

  private homeIn(directory: string): EntryLogHome {
    return { directory, report: (data) => this.options.findings.report(data) };
  }

  /** Oldest first. */
  get all(): readonly EntryLog[] {
    return this.logs;
  }

  /** Total size of all logs, and the part that belongs to ledgers that have not been deleted. */
  get size(): { readonly bytes: number; readonly liveBytes: number } {
    return this.logs.reduce(
      (sum, log) => ({ bytes: sum.bytes + log.bytes, liveBytes: sum.liveBytes + log.liveBytes }),
      { bytes: 0, liveBytes: 0 },
    );
  }

  forget(ledgerId: bigint): void {
    for (const log of this.logs) log.forget(ledgerId);
    this.compaction?.log?.forget(ledgerId);
  }

  /** Drops the ledgers that were deleted while the log was being written, or since. */
  private forgetDeleted(log: EntryLog): void {
    for (const id of [...log.ledgers]) if (!this.options.ledgers.has(id)) log.forget(id);
  }

  // ---- Reads

  /** @returns undefined when no log has the entry. */
  *read(ledgerId: bigint, entryId: number): Task<Uint8Array | undefined> {
    const logs = this.logs.filter((log) => log.mayHold(ledgerId, entryId)).reverse();
    const { cache } = this;
    return yield* holding(logs, function* () {
      for (const log of logs) {
        const entry = yield* log.read(ledgerId, entryId, cache);
        if (entry !== undefined) return entry;
      }
      return undefined;
    });
  }

  /** Omits the entries that cannot be read because their newest copy is, or may be, corrupt. */
  *entryIds(ledgerId: bigint): Task<ReadonlySet<number>> {
    const { logs } = this;
    return yield* holding(logs, function* () {
      const ids = new Set<number>();
      for (const log of logs) {
        const locations = yield* log.locations(ledgerId);
        if (locations === undefined) for (const id of ids) if (log.mayHold(ledgerId, id)) ids.delete(id);
        for (const { entryId } of locations ?? [])
          if (log.findingOf(ledgerId, entryId) === undefined) ids.add(entryId);
          else ids.delete(entryId);
      }
      return ids;
    });
  }

  // ---- Changes: each takes effect when a checkpoint records it

  /** Whether a checkpoint would free files. */
  get hasChange(): boolean {
    return (
      this.compaction?.log !== undefined ||
      this.logs.some((log) => log.isEmpty && !this.isBeingCompacted(log))
    );
  }

  private isBeingCompacted(log: EntryLog): boolean {
    return this.compaction?.from.has(log) === true;
  }

  /** Omits the logs that are empty or have been compacted. */
  change(): LogsChange {
    const compaction = this.compaction?.log === undefined ? undefined : this.compaction;
    const logs: EntryLog[] = [];
    let isPlaced = false;
    for (const log of this.logs) {
      if (compaction?.log !== undefined && compaction.from.has(log)) {
        if (!isPlaced && !compaction.log.isEmpty) logs.push(compaction.log);
        isPlaced = true;
      } else if (!log.isEmpty || this.isBeingCompacted(log)) logs.push(log);
    }
    return { logs, compaction };
  }

  /**
   * Call once a checkpoint that lists these logs is durable. @param added a new log, which is appended to
   * them.
   */
  *applyChange({ logs, compaction }: LogsChange, added: EntryLog | undefined): Task<void> {
    const kept = new Set(logs);
    const known = compaction?.log === undefined ? this.logs : [...this.logs, compaction.log];
    this.logs = added === undefined ? logs : [...logs, added];
    if (added !== undefined) this.forgetDeleted(added);
    if (compaction !== undefined) this.compaction = undefined;
    for (const log of known) if (!kept.has(log)) yield* this.remove(log);
  }

  private *remove(log: EntryLog): Task<void> {
    yield* log.close();
    this.cache.forget(log.number);
    yield* removeFile(this.disk, log.path);
  }

  /** Allocates the number of the next log. */
  newNumber(): number {
    this.nextNumber += 1;
    return this.nextNumber - 1;
  }

  /** Flushes a memtable to a new log. */
  *add(number: number, memtable: Memtable): Task<EntryLog> {
    const pace = this.options.createPace();
    this.flush = { memtable, pace };
    try {
      return yield* this.write(number, memtable.bytes, (writer) => addMemtable(writer, memtable), pace);
    } finally {
      this.flush = undefined;
    }
  }

  /** Tries each directory, because a quota or another process can fill one that seemed to have space. */
  private *write(
    number: number,
    bytes: number,
    fill: Fill,
    pace = this.options.createPace(),
  ): Task<EntryLog> {
    let full: unknown;
    for (const directory of this.options.space.placesFor(bytes))
      try {
        return yield* this.writeIn(directory, number, fill, pace);
      } catch (error) {
        if (!isFull(error)) throw error;
        full = error;
      }
    throw full;
  }

  private *writeIn(directory: string, number: number, fill: Fill, pace: WritePace): Task<EntryLog> {
    const path = `${directory}/${entryLogName(number)}`;
    try {
      const { file, ...written } = yield* writeFile(this.disk, path, fill, pace);
      this.options.space.wrote(directory, written.bytes);
      return new EntryLog(number, { ...written, file: this.files.adopt(path, file) }, this.homeIn(directory));
    } catch (error) {
      // Delete the partial file to free its disk space. Another directory may get a log of this number.
      if (isFull(error) || error instanceof LogError) {
        yield* removeFile(this.disk, path);
        yield* wait<void>((done) => this.disk.syncDirectory(directory, done));
      }
      throw error;
    }
  }

  /** Deletes a new log after the checkpoint that would have listed it ran out of disk space. */
  discard(log: EntryLog): Task<void> {
    return this.remove(log);
  }

  /** @param isFull a write has failed for lack of space, whatever the file system reports. */
  private forcedCompactions(isFull: boolean): readonly EntryLog[] {
    const { space } = this.options;
    const pressures = new Map(space.directories.map((directory) => [directory, space.pressureOf(directory)]));
    return selectForSpace(
      this.logs,
      (directory): Pressure => (isFull ? "full" : (pressures.get(directory) ?? "none")),
    );
  }

  /** Whether free space is better spent on compaction than on a flush. */
  get hasGarbage(): boolean {
    return this.forcedCompactions(false).length > 0;
  }

  private select(isDiskFull: boolean): readonly EntryLog[] {
    const { logBytesMax, freeBytesMax } = this.options.space;
    // Leave a little for the file system's own blocks and the checkpoint.
    const roomBytes = Math.min(this.compactedBytesMax, freeBytesMax - logBytesMax / 16);
    const forced = this.forcedCompactions(isDiskFull);
    const corrupt = this.logs.filter((log) => log.needsRewrite && !log.isPinned && !log.isEmpty);
    const single = [...corrupt, ...forced].find(({ liveBytes }) => liveBytes <= roomBytes);
    this.needsRoom = forced.length > 0 && single === undefined;
    if (single !== undefined) return [single];
    return roomBytes > 0 ? selectForCompaction(this.logs, Math.min(logBytesMax, roomBytes)) : [];
  }

  /**
   * Starts a compaction if it would free enough space. Only one runs at a time.
   * @param done is called when the next checkpoint can apply the result, or with the error if the disk cannot
   * be written.
   */
  compactIfWorthwhile(isDiskFull: boolean, done: (error: Error | undefined) => void): void {
    if (this.compaction !== undefined || this.isClosing) return;
    const from = this.select(isDiskFull);
    if (from.length === 0) {
      this.compactedBytesMax = Number.POSITIVE_INFINITY;
      return;
    }
    const liveBytes = from.reduce((sum, log) => sum + log.liveBytes, 0);
    const compaction: Compaction = { from: new Set(from), log: undefined };
    this.compaction = compaction;
    runTask(this.compacted(from, liveBytes), (error, log) => {
      rethrowBug(error);
      compaction.log = log;
      if (log === undefined) this.compaction = undefined;
      else this.forgetDeleted(log);
      this.onCompacted?.();
      if (this.isClosing) return;
      if (isFull(error)) this.compactedBytesMax = liveBytes / 2;
      else if (!(error instanceof LogError)) done(error);
    });
  }

  private *compacted(from: readonly EntryLog[], liveBytes: number): Task<EntryLog> {
    const shouldContinue = (): boolean => !this.isClosing;
    const carried: CarriedRecord[] = [];
    const log = yield* holding(from, () =>
      this.write(this.newNumber(), liveBytes, (writer) =>
        copyEntries(from, writer, shouldContinue, (record) => carried.push(record)),
      ),
    );
    for (const { ledgerId, entryId, finding } of carried) log.inherit(ledgerId, entryId, finding);
    return log;
  }

  *close(): Task<void> {
    this.isClosing = true;
    if (this.compaction !== undefined && this.compaction.log === undefined)
      yield* wait<void>((done) => {
        this.onCompacted = () => done(undefined, undefined);
      });
    for (const log of this.logs) yield* log.close();
    const compacted = this.compaction?.log;
    if (compacted !== undefined) yield* compacted.close();
  }
}

/** Keeps these logs open until the task finishes. */
export function* holding<T>(logs: readonly EntryLog[], task: () => Task<T>): Task<T> {
  for (const log of logs) log.hold();
  try {
    return yield* task();
  } finally {
    for (const log of logs) log.release();
  }
}

/**
 * The directory of each entry log on the disk, by its number.
 * @throws LogError wrong-directory if two directories have the same one.
 */
export function* findEntryLogs(disk: Disk, directories: readonly string[]): Task<Map<number, string>> {
  const found = new Map<number, string>();
  for (const directory of directories)
    for (const name of yield* wait<readonly string[]>((done) => disk.list(directory, done))) {
      const number = entryLogNumber(name);
      if (number === undefined) continue;
      if (found.has(number)) {
        const text = `${name} is in both /${found.get(number)} and /${directory}. If one is a copy, move it away`;
        throw new LogError("wrong-directory", text);
      }
      found.set(number, directory);
    }
  return found;
}
