import { assert } from "../base/assert.ts";
import { type Entry, emptyLogEnd, type LogEnd } from "../base/entry.ts";
import { LogError } from "../base/errors.ts";
import { type Done, runTask, type Task } from "../base/task.ts";
import { DiskFault, isFull } from "../io/disk.ts";
import { rethrowBug } from "../io/faults.ts";
import type { BackfillFiles } from "./backfill-files.ts";
import type { CorruptIndexes, CorruptRange, CorruptRangeEnds } from "./corruption.ts";
import type { ReadOutcomes } from "./direct-reader.ts";
import { type EntryRange, subtract, union } from "./entry-range.ts";
import { type Identity, writeIdentity } from "./format/identity.ts";
import type { Meta } from "./format/meta.ts";
import type { ReadLimit, ReadResult } from "./log-reader.ts";
import { LogWriter } from "./log-writer.ts";
import type { MetaFile } from "./meta-file.ts";
import type { StoreOptions } from "./options.ts";
import { type Expected, ReadQueue } from "./read-queue.ts";
import { closeOpened } from "./recovery/open-log.ts";
import type { OpenedLog } from "./recovery/opened-log.ts";
import { releaseReservedSpace } from "./reserved-space.ts";
import type { ReadErrorHandler } from "./retrying-read.ts";
import { isStopping, SegmentPreallocator } from "./segment-preallocator.ts";
import type { SnapshotFiles } from "./snapshot-files.ts";
import type { Operation, StoreEvents, WriteOperation } from "./store-types.ts";
import { SyncedEnds } from "./synced-ends.ts";
import { replaceLog, startAfterTrim, trimLog } from "./trim.ts";

export type { CorruptRangeEnds as HoleEnds, Identity, Meta, StoreEvents, StoreOptions };

/** The maximum length of the writer's queue. Consecutive appends count as one operation. */
const operationsMax = 16_384;

/**
 * A write-ahead log: records in segments, term and vote in the meta file, and an identity file. A single
 * writer executes operations in FIFO order.
 */
export class LogStore {
  readonly snapshots: SnapshotFiles;
  readonly backfill: BackfillFiles;
  private readonly options: StoreOptions;
  private readonly events: StoreEvents;
  readonly meta: MetaFile;
  readonly preallocator: SegmentPreallocator;
  readonly writer: LogWriter;
  private readonly reads: ReadQueue;
  private readonly queue: Operation[] = [];
  /** The operation in progress. */
  private current: Operation | undefined;
  /** The log's last index after all queued operations. */
  private lastIndex: number;
  private durable: number;
  private state: "open" | "failed" | "closed" = "open";
  /** In a failed log, the first index of a truncation that never reached the disk. */
  private unappliedTruncationFrom = Number.POSITIVE_INFINITY;
  private identitySaves = 0;
  private readonly ends: SyncedEnds;
  private closing = false;
  private batching = false;

  constructor(opened: OpenedLog, options: StoreOptions, events: StoreEvents) {
    this.options = options;
    this.events = events;
    this.meta = opened.meta;
    this.snapshots = opened.snapshots;
    this.backfill = opened.backfill;
    this.ends = new SyncedEnds((end) => this.meta.noteCommitted(end));
    this.preallocator = new SegmentPreallocator(opened, options.reserveBytes, {
      changed: () => this.onPreallocatorChanged(),
      failed: (error, operation) => this.fail(error, operation),
    });
    const onCorruption = (corruptRange: CorruptRange): void => {
      const { checkpoint, corruptRanges } = this.writer;
      runTask(checkpoint.remove(), (error) => error && this.fail(error, "remove checkpoint"));
      events.corruptionFound?.({
        first: Math.max(corruptRange.before.index, corruptRanges.obsoleteUpTo.index) + 1,
        last: corruptRange.after.index,
      });
    };
    const tableFailed = (error: Error): void => this.fail(error, "write offset table");
    this.writer = new LogWriter(opened, options, this.preallocator, onCorruption, tableFailed);
    this.reads = new ReadQueue(this.writer, this.backfill, options, () => this.expected);
    this.lastIndex = opened.scan.end.index;
    this.durable = this.lastIndex;
    this.preallocator.ensureNext();
  }

  get identity(): Identity {
    return this.writer.files.identity;
  }

  /** The end of the log on disk, counting only completed operations. */
  get end(): LogEnd {
    return this.writer.end;
  }

  /** The highest index that is synced and not about to be truncated. */
  get durableIndex(): number {
    return this.durable;
  }

  corruptIndexes(): readonly CorruptIndexes[] {
    return this.writer.corruptRanges.ranges;
  }

  /** The log ends before and after the first corrupt range. */
  corruptRange(): CorruptRangeEnds | undefined {
    return this.writer.corruptRanges.all[0];
  }

  /**
   * Space for records. Unlimited while segments can be created; on a full disk, the preallocated space minus
   * the reserve.
   */
  space(): { readonly clientBytes: number; readonly reserveBytes: number } {
    const { reserveBytes } = this.options;
    if (!this.preallocator.full) return { clientBytes: Number.MAX_SAFE_INTEGER, reserveBytes };
    const freeBytes = this.writer.freeBytes + this.preallocator.bytes;
    return {
      clientBytes: Math.max(0, freeBytes - reserveBytes),
      reserveBytes: Math.min(freeBytes, reserveBytes),
    };
  }

  // ---- Meta and identity

  saveMeta(meta: Meta): void {
    if (this.state !== "open") return;
    this.meta.save(meta, (error) => {
      if (error === undefined && this.state === "open") this.events.saved();
    });
  }

  /** Replaces the identity file atomically. Calls must not overlap. */
  saveIdentity(identity: Identity, done: Done<void>): void {
    const { files } = this.writer;
    assert(identity.directoryId === files.identity.directoryId, "a directory keeps its id");
    assert(this.identitySaves === 0, "one identity is saved at a time");
    if (this.state !== "open" || this.closing) return;
    this.identitySaves += 1;
    runTask(writeIdentity(files.disk, files.directory, identity), (error) => {
      this.identitySaves -= 1;
      if (error === undefined) files.identity = identity;
      // On a full disk the old file is intact, so the log does not fail.
      else if (!isFull(error)) this.fail(error, "write identity");
      done(error, undefined);
      this.next();
    });
  }

  /** Records that entries up to `index` are committed. The next recovery may rely on that. */
  committed(index: number): void {
    if (this.state === "open") this.ends.committed(index);
  }

  // ---- The queue

  append(entries: readonly Entry[]): void {
    const last = entries[entries.length - 1];
    if (last === undefined || this.state !== "open") return;
    assert(entries[0]?.index === this.lastIndex + 1, "entries are appended at the end of the log");
    this.lastIndex = last.index;
    const waiting = this.queue[this.queue.length - 1];
    if (waiting?.kind === "append") for (const entry of entries) waiting.entries.push(entry);
    else this.queue.push({ kind: "append", entries: entries.slice() });
    this.next();
  }

  /** Starts no write until `endBatch`, so that the appends in between share one. */
  beginBatch(): void {
    this.batching = true;
  }

  endBatch(): void {
    this.batching = false;
    this.next();
  }

  /**
   * Queues a truncation of `from` and all later entries.
   * @param before the log end before `from`; needed only if that record is corrupt.
   * @param onReadError handles a read that fails before anything was changed. Without it, the log fails.
   */
  truncate(from: number, before?: LogEnd, onReadError?: ReadErrorHandler): void {
    if (this.state !== "open") return;
    assert(from >= 0 && from <= this.lastIndex + 1, "a truncation point lies within the log");
    this.lastIndex = from - 1;
    this.durable = Math.min(this.durable, from - 1);
    this.ends.truncate(from);
    // The caller now treats the corrupt records before `from` as its leader's, so queued copies of the old
    // ones are stale.
    for (const waiting of this.queue) {
      if (waiting.kind === "mend" && from <= waiting.last) waiting.stale = true;
    }
    this.queue.push({ kind: "truncate", from, before, onReadError });
    this.next();
  }

  /**
   * Replaces corrupt records with a peer's copies. They either cover a whole range of `corruptIndexes()`, or
   * are the first or next chunk of the first range. A chunk cannot be verified by itself, so `upTo` must be
   * its end, taken from copies whose chain was verified through the whole range. `done` receives false if the
   * copies do not chain, or if a truncation into the range is pending.
   */
  repair(entries: readonly Entry[], done: Done<boolean>, upTo?: LogEnd): void {
    if (this.state !== "open") return;
    const rangeEnd = this.corruptRange()?.after;
    const last = Math.max(rangeEnd?.index ?? -1, entries[entries.length - 1]?.index ?? -1);
    this.queue.push({ kind: "mend", entries, upTo, rangeEnd, last, stale: this.truncatedFrom <= last, done });
    this.next();
  }

  /** The log end before the first entry on disk. */
  get start(): LogEnd {
    return this.writer.files.start.end;
  }

  /**
   * The entries that are known to be in neither the segments nor the backfill files, and that no repair will restore.
   * They include those that retention has deleted.
   */
  get gaps(): readonly EntryRange[] {
    const replacement = this.queue.findLast((waiting) => waiting.kind === "replace");
    const trimmed = { before: emptyLogEnd, after: replacement?.end ?? this.start };
    return subtract(union([trimmed, ...this.writer.corruptRanges.ignored]), this.backfill.ranges);
  }

  /** The log end after which every entry is on disk, in a segment or a backfill file. */
  get contiguousStart(): LogEnd {
    return this.gaps.at(-1)?.after ?? emptyLogEnd;
  }

  /** Stops repairing corruption up to `end`, which a snapshot covers. Those entries count as `gaps`. */
  ignoreCorruptionUpTo(end: LogEnd): void {
    this.writer.corruptRanges.forget(end);
  }

  /** Removes the segments that contain no entry after `index`. */
  trim(index: number): void {
    if (this.state !== "open" || startAfterTrim(this.writer, index) === undefined) return;
    this.queue.push({ kind: "trim", index });
    this.next();
  }

  /**
   * Releases some reserved space on a full disk, for a snapshot. `done` receives false if there is none left
   * to release.
   */
  releaseReservedSpace(done: Done<boolean>): void {
    if (this.state !== "open" || this.preallocator.isAwaited) return done(undefined, false);
    this.queue.push({ kind: "lend", done });
    this.next();
  }

  /**
   * Replaces the log with an empty one that continues after `end`. A durable snapshot covers everything
   * before.
   */
  replace(end: LogEnd): void {
    if (this.state !== "open") return;
    this.lastIndex = end.index;
    this.durable = -1;
    this.ends.truncate(0);
    for (const waiting of this.queue) if (waiting.kind === "mend") waiting.stale = true;
    this.queue.push({ kind: "replace", end });
    this.next();
  }

  /**
   * Writes a sync marker if the log is idle, so that recovery can distinguish synced records from a torn
   * tail. The driver calls this from a timer, soon after the last append.
   * @returns false if the log is busy; try again later.
   */
  markIdle(): boolean {
    if (this.state !== "open") return true;
    if (this.current !== undefined || this.queue.length > 0) return false;
    this.queue.push({ kind: "mark" });
    this.next();
    return true;
  }

  /** Checks again for space on a disk that was full; `spaceChanged` follows. */
  lookForRoom(): void {
    if (this.state === "open") this.preallocator.checkForSpace();
  }

  /**
   * Finishes queued operations, writes a sync marker and closes the files. No method may be called
   * afterwards.
   */
  close(done: () => void): void {
    if (this.state === "open") this.queue.push({ kind: "mark" });
    this.queue.push({ kind: "close", done });
    this.closing = true;
    this.onPreallocatorChanged();
    this.next();
  }

  private onPreallocatorChanged(): void {
    // A request to release space that is queued after an append waiting for space would deadlock.
    if (this.preallocator.full && this.preallocator.isAwaited) this.rejectSpaceRequests();
    // An append that waits for space on a full disk would block the close forever.
    if (this.closing && this.preallocator.full) this.preallocator.halt();
    else if (!this.closing) this.events.spaceChanged?.();
  }

  private rejectSpaceRequests(): void {
    for (const waiting of this.queue.slice()) {
      if (waiting.kind !== "lend" || waiting === this.current) continue;
      this.queue.splice(this.queue.indexOf(waiting), 1);
      waiting.done(undefined, false);
    }
  }

  private next(): void {
    assert(this.queue.length <= operationsMax, "the caller bounds the disk queue");
    if (this.current !== undefined || this.batching) return;
    const operation = this.queue[0];
    if (operation === undefined) return;
    // A save that outlasted the close could replace the identity of the directory's next user.
    if (operation.kind === "close" && this.identitySaves > 0) return;
    this.current = operation;
    if (operation.kind === "close") return this.beginClose(operation.done);
    if (operation.kind !== "append" && operation.kind !== "mark")
      this.reads.runExclusive(() => this.run(operation));
    else this.run(operation);
  }

  private run(operation: WriteOperation): void {
    runTask(this.execute(operation), (error, result) => {
      this.current = undefined;
      this.reads.exclusiveDone();
      if (error !== undefined) this.fail(error, operation.kind);
      else this.onExecuted(operation, result as number | boolean);
      this.reads.resume();
      this.next();
    });
  }

  /** @returns the number of entries written for an append; otherwise whether the operation took effect. */
  private *execute(operation: WriteOperation): Task<number | boolean> {
    switch (operation.kind) {
      case "append":
        return yield* this.writer.append(operation.entries);
      case "mend":
        return yield* this.writer.repair(operation);
      case "truncate":
        yield* this.writer.truncate(operation);
        return true;
      case "trim":
        yield* trimLog(this, operation.index);
        return true;
      case "replace":
        yield* replaceLog(this, operation.end);
        return true;
      case "lend":
        return yield* releaseReservedSpace(this, this.options.reserveBytes);
      case "mark":
        yield* this.writer.mark();
        return true;
    }
  }

  private onExecuted(operation: WriteOperation, result: number | boolean): void {
    // The log failed in the meantime, and all operations have already been completed.
    if (this.queue[0] !== operation) return;
    if (operation.kind === "append") operation.entries.splice(0, Number(result));
    if (operation.kind !== "append" || operation.entries.length === 0) this.queue.shift();
    if (operation.kind === "append" || operation.kind === "replace") this.notifySynced();
    if (operation.kind === "trim") this.events.trimmed?.(this.start);
    if (operation.kind === "mend" || operation.kind === "lend") operation.done(undefined, Boolean(result));
  }

  /** What readers may wait for: entries up to `last` are written or queued. */
  private get expected(): Expected {
    // In a corrupt range that a queued truncation splits, the disk may still return records that the leader's
    // will replace.
    const truncatedFrom = this.writer.corruptRanges.startOf(this.truncatedFrom);
    const last = this.state === "open" ? this.lastIndex : Math.min(this.writer.end.index, truncatedFrom - 1);
    return { last, truncatedFrom, hasFailed: this.state === "failed" };
  }

  /**
   * The first index that a queued truncation removes, or that a failed one should have; Infinity if there is
   * none.
   */
  private get truncatedFrom(): number {
    let from = this.unappliedTruncationFrom;
    for (const waiting of this.queue) {
      if (waiting.kind === "truncate") from = Math.min(from, waiting.from);
      if (waiting.kind === "replace") from = 0;
    }
    return from;
  }

  /** Reports the synced index, excluding entries that are about to be truncated. */
  private notifySynced(): void {
    const index = Math.min(this.writer.end.index, this.truncatedFrom - 1);
    if (index <= this.durable || this.state !== "open") return;
    this.durable = index;
    // Part of the last batch may be about to be truncated.
    if (this.writer.end.index === index) this.ends.synced(this.writer.syncedEnd);
    this.events.synced(index);
  }

  // ---- Read

  /**
   * Reads and verifies entries from disk, from `first` up to the limit or the log's end. Waits for entries
   * that are still being written.
   */
  read(first: number, limit: ReadLimit, done: Done<ReadResult>): void {
    assert(this.state !== "closed", "a closed log is not read");
    this.reads.read(first, limit, done);
  }

  /** Reads and verifies the entries at `indexes`, in that order, until their bodies reach `bytesMax`. */
  readMany(indexes: readonly number[], bytesMax: number, done: Done<ReadOutcomes>): void {
    assert(this.state !== "closed", "a closed log is not read");
    this.reads.readMany(indexes, bytesMax, done);
  }

  // ---- Failure and shutdown

  /**
   * Fails the log. After a failed write or sync the disk's content is unknown, so nothing more is
   * acknowledged.
   */
  fail(error: Error, operation: string): void {
    // A bug is not a disk fault: rethrow it.
    if (!(error instanceof DiskFault) && !(error instanceof LogError)) throw error;
    if (this.state !== "open") return;
    this.state = "failed";
    this.unappliedTruncationFrom = this.truncatedFrom;
    const waiting = this.queue.splice(0);
    // A closing log still writes its sync marker, even if other operations were waiting for space.
    const stopping = isStopping(error);
    for (const pending of waiting)
      if (pending.kind === "close" || (stopping && pending.kind === "mark")) this.queue.push(pending);
    for (const pending of waiting)
      if (pending.kind === "mend" || pending.kind === "lend")
        pending.done(stopping ? undefined : error, false);
    // An append that stopped waiting for space because the log is closing is not a failure.
    if (stopping) return;
    const fault = error instanceof DiskFault ? error : new DiskFault("io", error.message, error);
    this.events.failed(fault, operation);
  }

  private beginClose(done: () => void): void {
    this.reads.runExclusive(() => {
      // Do not wait for a partly preallocated segment.
      this.preallocator.halt();
      this.meta.whenIdle(() =>
        this.preallocator.whenIdle(() =>
          runTask(this.closeAll(), (error) => {
            rethrowBug(error);
            done();
          }),
        ),
      );
    });
  }

  private *closeAll(): Task<void> {
    this.state = "closed";
    yield* this.writer.tables?.idle() ?? [];
    yield* closeOpened({ spare: this.preallocator.stop(), meta: this.meta, files: this.writer.files });
    this.reads.rejectWaiting();
  }
}
