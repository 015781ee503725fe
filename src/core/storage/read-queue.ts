import { assert } from "../base/assert.ts";
import { LogError } from "../base/errors.ts";
import { type Done, runTask, type Task } from "../base/task.ts";
import { DiskFault } from "../io/disk.ts";
import type { BackfillFiles } from "./backfill-files.ts";
import { DirectReader, type ReadOutcomes } from "./direct-reader.ts";
import { type ReadLimit, type ReadResult, readEntries } from "./log-reader.ts";
import type { LogWriter } from "./log-writer.ts";
import type { StoreOptions } from "./options.ts";

/** The log including queued operations, which the disk may not reflect yet. */
export interface Expected {
  /** The last entry that is written or queued. */
  readonly last: number;
  /** Entries on disk from here on are about to be truncated; Infinity if no truncation is queued. */
  readonly truncatedFrom: number;
  /** A write or sync failed, so the disk may hold fewer entries than the writer counts. */
  readonly hasFailed: boolean;
}

interface WaitingRead {
  /** The read waits until this entry is written, if it is queued. */
  readonly needs: number;
  /** @param last the last index whose record on disk is current. */
  task(last: number): Task<unknown>;
  done(error: Error | undefined, value: unknown): void;
}

/**
 * The maximum number of concurrent reads. Each holds its data in memory, so this bounds memory regardless of
 * the number of callers.
 */
const runningMax = 16;

/**
 * Reads run concurrently with appends, but never with a truncation or repair, which change existing bytes.
 */
export class ReadQueue {
  private readonly writer: LogWriter;
  private readonly backfill: BackfillFiles;
  private readonly expected: () => Expected;
  private waiting: WaitingRead[] = [];
  private running = 0;
  private exclusive: (() => void) | undefined;
  private exclusiveRunning = false;
  private readonly reader: DirectReader;
  private readonly soon: (run: () => void) => void;
  private rebuilding = false;

  constructor(
    writer: LogWriter,
    backfill: BackfillFiles,
    { readBytesMax, soon }: StoreOptions,
    expected: () => Expected,
  ) {
    this.writer = writer;
    this.backfill = backfill;
    this.expected = expected;
    this.soon = soon ?? ((run) => this.dummyCall(run));
    this.reader = new DirectReader(writer, readBytesMax, (segment) => this.rebuildTable(segment));
  }

  read(first: number, limit: ReadLimit, done: Done<ReadResult>): void {
    this.waiting.push({ needs: first, task: (last) => this.readRange(first, limit, last), done });
    this.resume();
  }

  readMany(indexes: readonly number[], bytesMax: number, done: Done<ReadOutcomes>): void {
    const { last: queued } = this.expected();
    const needs = indexes.reduce(
      (highest, index) => (index > highest && index <= queued ? index : highest),
      -1,
    );
    this.waiting.push({ needs, task: (last) => this.readListed(indexes, bytesMax, last), done });
    this.resume();
  }

  /** Reads the leading indexes that are all in the segments, or all in a backfill file. */
  private readListed(indexes: readonly number[], bytesMax: number, last: number): Task<ReadOutcomes> {
    const at = this.backfill.isEmpty ? -1 : indexes.findIndex((index) => this.backfill.has(index));
    if (at === 0) return this.backfill.readMany(indexes, bytesMax);
    return this.reader.many(at < 0 ? indexes : indexes.slice(0, at), bytesMax, last);
  }

  private *readRange(first: number, limit: ReadLimit, last: number): Task<ReadResult> {
    const { writer, backfill } = this;
    if (backfill.has(first)) return yield* backfill.read(first, limit);
    const firstIndex = writer.files.start.end.index + 1;
    if (first < firstIndex) {
      const text = `entry ${first} was removed: the log begins at ${firstIndex}`;
      throw new LogError("index-below-start", text, { firstIndex });
    }
    if (first > last) return { before: writer.end, entries: [] };
    const clipped = { ...limit, last: Math.min(limit.last, last) };
    return yield* limit.scrub
      ? readEntries(writer.view(), first, clipped)
      : this.reader.range(first, clipped);
  }

  /**
   * Rebuilds one table at a time, in the background, and gives way to exclusive operations. If that or a read
   * error ends it, the next read of the segment starts it again.
   */
  private rebuildTable(segment: number): void {
    const { tables } = this.writer;
    if (this.rebuilding || this.exclusive !== undefined || tables?.needsRebuild(segment) !== true) return;
    // It would report the entries that a failed truncation has removed as corrupt.
    if (this.expected().hasFailed) return;
    this.rebuilding = true;
    const task = (): Task<void> => tables.rebuild(segment, () => this.exclusive !== undefined);
    const done = (error: Error | undefined): void => {
      this.rebuilding = false;
      if (error !== undefined && !(error instanceof DiskFault || error instanceof LogError)) throw error;
    };
    this.begin({ needs: -1, task, done }, -1);
  }

  /** Starts the reads that can run now. Called after every operation of the writer. */
  resume(): void {
    if (this.exclusive !== undefined || this.exclusiveRunning || this.running >= runningMax) return;
    for (const read of this.waiting.splice(0)) {
      const { truncatedFrom, last } = this.expected();
      const written = Math.min(this.writer.end.index, truncatedFrom - 1);
      const unwritten = read.needs > written && read.needs <= last;
      if (unwritten || this.running >= runningMax) this.waiting.push(read);
      else this.begin(read, written);
    }
  }

  private begin(read: WaitingRead, last: number): void {
    let isSynchronous = true;
    this.running += 1;
    runTask(read.task(last), (error, result) => {
      const finish = (): void => {
        this.running -= 1;
        this.startExclusive();
        read.done(error, result);
        this.resume();
      };
      // Completions must never be synchronous.
      if (isSynchronous) this.soon(finish);
      else finish();
    });
    isSynchronous = false;
  }

  private dummyCall(done: () => void): void {
    const { files } = this.writer;
    files.get(files.lastNumber).file.size(done);
  }

  /** Calls `begin` once no read is in flight. No read starts until `exclusiveDone`. */
  runExclusive(begin: () => void): void {
    assert(
      this.exclusive === undefined && !this.exclusiveRunning,
      "only one exclusive operation runs at a time",
    );
    this.exclusive = begin;
    this.startExclusive();
  }

  private startExclusive(): void {
    const { exclusive } = this;
    if (this.running > 0 || exclusive === undefined) return;
    this.exclusive = undefined;
    this.exclusiveRunning = true;
    exclusive();
  }

  exclusiveDone(): void {
    if (this.exclusiveRunning) this.reader.cache.clear();
    this.exclusiveRunning = false;
  }

  /** Fails all waiting reads, because the log is closed. */
  rejectWaiting(): void {
    const error = new LogError("stopping", "the log is closed");
    for (const { done } of this.waiting.splice(0)) done(error, undefined as never);
  }
}
