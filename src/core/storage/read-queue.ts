import { assert } from "../base/assert.ts";
import { LogError } from "../base/errors.ts";
import type { Done, Task } from "../base/task.ts";
import { runTask, wait } from "../base/task.ts";
import type { ReadLimit, ReadResult } from "./log-reader.ts";
import { readEntries } from "./log-reader.ts";
import type { LogWriter } from "./log-writer.ts";

/** The log including queued operations, which the disk may not reflect yet. */
export interface Expected {
  /** The last entry that is written or queued. */
  readonly last: number;
  /** Entries on disk from here on are about to be truncated; Infinity if no truncation is queued. */
  readonly truncatedFrom: number;
}

interface WaitingRead {
  readonly first: number;
  readonly limit: ReadLimit;
  readonly done: Done<ReadResult>;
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
  private readonly expected: () => Expected;
  private waiting: WaitingRead[] = [];
  private running = 0;
  private exclusive: (() => void) | undefined;
  private exclusiveRunning = false;

  constructor(writer: LogWriter, expected: () => Expected) {
    this.writer = writer;
    this.expected = expected;
  }

  read(first: number, limit: ReadLimit, done: Done<ReadResult>): void {
    this.waiting.push({ first, limit, done });
    this.resume();
  }

  /** Starts the reads that can run now. Called after every operation of the writer. */
  resume(): void {
    if (this.exclusive !== undefined || this.exclusiveRunning || this.running >= runningMax) return;
    for (const read of this.waiting.splice(0)) {
      const { truncatedFrom, last } = this.expected();
      const written = Math.min(this.writer.end.index, truncatedFrom - 1);
      const unwritten = read.first > written && read.first <= last;
      if (unwritten || this.running >= runningMax) this.waiting.push(read);
      else this.begin(read, written);
    }
  }

  /** @param last the last index whose record on disk is current. */
  private begin(read: WaitingRead, last: number): void {
    const { writer } = this;
    const limit = { ...read.limit, last: Math.min(read.limit.last, last) };
    let task: Task<ReadResult>;
    if (read.first <= writer.files.start.end.index) task = this.failAsRemoved(read.first);
    else task = read.first > last ? this.emptyResult() : readEntries(writer.view(), read.first, limit);
    this.running += 1;
    runTask(task, (error, result) => {
      this.running -= 1;
      this.startExclusive();
      read.done(error, result as ReadResult);
      this.resume();
    });
  }

  /**
   * The result of a read beyond the end. It makes a dummy disk call, because completions must never be
   * synchronous.
   */
  private *emptyResult(): Task<ReadResult> {
    const { files } = this.writer;
    yield* wait<number>((done) => files.get(files.lastNumber).file.size(done));
    return { before: this.writer.end, entries: [] };
  }

  /** Like `emptyResult`, but fails because the entry was removed. */
  private *failAsRemoved(index: number): Task<ReadResult> {
    yield* this.emptyResult();
    const first = this.writer.files.start.end.index + 1;
    const text = `entry ${index} was removed: the log begins at ${first}`;
    throw new LogError("index-below-start", text, { firstIndex: first });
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
    this.exclusiveRunning = false;
  }

  /** Fails all waiting reads, because the log is closed. */
  rejectWaiting(): void {
    const error = new LogError("stopping", "the log is closed");
    for (const { done } of this.waiting.splice(0)) done(error, undefined as never);
  }
}
