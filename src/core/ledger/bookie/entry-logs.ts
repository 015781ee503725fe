import { LogError } from "../../base/errors.ts";
import type { Task } from "../../base/task.ts";
import { runTask, wait } from "../../base/task.ts";
import type { Disk, DiskFile } from "../../io/disk.ts";
import { isFull } from "../../io/disk.ts";
import { OpenFiles, openSegmentsDefault } from "../../storage/open-files.ts";
import type { CarriedRecord } from "./compaction.ts";
import { copyEntries, selectForCompaction } from "./compaction.ts";
import type { EntryLogHome } from "./entry-log.ts";
import { EntryLog, entryLogName, isEntryLogName, readEntryLog } from "./entry-log.ts";
import type { EntryLogWriter } from "./entry-log-writer.ts";
import { addMemtable, writeFile } from "./entry-log-writer.ts";
import type { Findings } from "./findings.ts";
import type { Memtable } from "./memtable.ts";
import { ReadCache } from "./read-cache.ts";
import { isMissing, removeFile } from "./small-file.ts";

export interface EntryLogsOptions {
  readonly directory: string;
  /** Size limit for a log that compaction writes. */
  readonly bytesMax: number;
  readonly readCacheBytesMax: number;
  /** The ledgers that have not been deleted. */
  readonly ledgers: { has(ledgerId: bigint): boolean };
  readonly findings: Findings;
}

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
  private readonly disk: Disk;
  private readonly options: EntryLogsOptions;
  private readonly cache: ReadCache;
  private readonly files: OpenFiles;
  /** Oldest first. If recovery has rewritten an entry, the newest copy wins. */
  private logs: readonly EntryLog[] = [];
  private nextNumber: number;
  private compaction: Compaction | undefined;
  /** Size limit for the next compacted log. Halved after a compaction runs out of disk space. */
  private compactedBytesMax: number;
  private isClosing = false;
  private onCompacted: (() => void) | undefined;

  private constructor(disk: Disk, options: EntryLogsOptions, numbers: readonly number[]) {
    this.disk = disk;
    this.options = options;
    this.cache = new ReadCache(options.readCacheBytesMax);
    this.files = new OpenFiles(disk, openSegmentsDefault);
    this.nextNumber = 1 + numbers.reduce((highest, number) => Math.max(highest, number), -1);
    this.compactedBytesMax = options.bytesMax;
  }

  /** @param numbers the logs that the checkpoint lists. @throws LogError damaged. */
  static *open(disk: Disk, options: EntryLogsOptions, numbers: readonly number[]): Task<EntryLogs> {
    const all = new EntryLogs(disk, options, numbers);
    const logs: EntryLog[] = [];
    for (const number of numbers) {
      const path = all.pathOf(number);
      logs.push(yield* readEntryLog(number, all.files.adopt(path, yield* openListed(disk, path)), all.home));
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
    const { directory } = this.options;
    const names = new Set(this.logs.map(({ number }) => entryLogName(number)));
    for (const name of yield* wait<readonly string[]>((done) => this.disk.list(directory, done)))
      if (isEntryLogName(name) && !names.has(name)) yield* removeFile(this.disk, `${directory}/${name}`);
  }

  private get home(): EntryLogHome {
    const { directory, findings } = this.options;
    return { directory, report: (data) => findings.report(data) };
  }

  /** Oldest first. */
  get all(): readonly EntryLog[] {
    return this.logs;
  }

  private pathOf(number: number): string {
    return `${this.options.directory}/${entryLogName(number)}`;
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
    yield* removeFile(this.disk, this.pathOf(log.number));
  }

  /** Allocates the number of the next log. */
  newNumber(): number {
    this.nextNumber += 1;
    return this.nextNumber - 1;
  }

  /** Flushes a memtable to a new log. */
  add(number: number, memtable: Memtable): Task<EntryLog> {
    return this.write(number, (writer) => addMemtable(writer, memtable));
  }

  private *write(number: number, fill: (writer: EntryLogWriter) => Task<void>): Task<EntryLog> {
    const path = this.pathOf(number);
    try {
      const { file, ...written } = yield* writeFile(this.disk, path, fill);
      return new EntryLog(number, { ...written, file: this.files.adopt(path, file) }, this.home);
    } catch (error) {
      // Delete the partial file to free its disk space.
      if (isFull(error) || error instanceof LogError) yield* removeFile(this.disk, path);
      throw error;
    }
  }

  /** Deletes a new log after the checkpoint that would have listed it ran out of disk space. */
  discard(log: EntryLog): Task<void> {
    return this.remove(log);
  }

  /**
   * Starts a compaction if it would free enough space. Only one runs at a time.
   * @param done is called when the next checkpoint can apply the result, or with the error if the disk cannot
   * be written.
   */
  compactIfWorthwhile(done: (error: Error | undefined) => void): void {
    if (this.compaction !== undefined || this.isClosing) return;
    const corrupt = this.logs.find((log) => log.needsRewrite && !log.isPinned && !log.isEmpty);
    const mayRewrite = corrupt !== undefined && this.compactedBytesMax === this.options.bytesMax;
    const from = mayRewrite ? [corrupt] : selectForCompaction(this.logs, this.compactedBytesMax);
    if (from.length === 0) {
      this.compactedBytesMax = this.options.bytesMax;
      return;
    }
    const compaction: Compaction = { from: new Set(from), log: undefined };
    this.compaction = compaction;
    runTask(this.compacted(from), (error, log) => {
      compaction.log = log;
      if (log === undefined) this.compaction = undefined;
      else this.forgetDeleted(log);
      this.onCompacted?.();
      if (this.isClosing) return;
      if (isFull(error)) this.compactedBytesMax /= 2;
      else if (!(error instanceof LogError)) done(error);
    });
  }

  private *compacted(from: readonly EntryLog[]): Task<EntryLog> {
    const shouldContinue = (): boolean => !this.isClosing;
    const carried: CarriedRecord[] = [];
    const log = yield* holding(from, () =>
      this.write(this.newNumber(), (writer) =>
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

function* openListed(disk: Disk, path: string): Task<DiskFile> {
  try {
    return yield* wait<DiskFile>((done) => disk.open(path, "existing", done));
  } catch (cause) {
    if (!isMissing(cause)) throw cause;
    const text = `the checkpoint lists the entry log ${path.slice(path.lastIndexOf("/") + 1)}, which is missing`;
    throw new LogError("damaged", text, { retry: "never", cause });
  }
}
