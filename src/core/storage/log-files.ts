import { assert } from "../base/assert.ts";
import { emptyLogEnd, type LogEnd } from "../base/entry.ts";
import { forEachConcurrently, runTask, type Task, wait } from "../base/task.ts";
import type { Disk, DiskFile } from "../io/disk.ts";
import { directorySeed } from "./format/batch.ts";
import {
  type FilePosition,
  segmentHeaderBytes,
  segmentNumberMax,
  untrimmedSegmentNumberMax,
} from "./format/format.ts";
import type { Identity } from "./format/identity.ts";
import {
  encodeSegmentHeader,
  type Segment,
  segmentName,
  unfinishedName,
  unfinishedNumber,
} from "./format/segment.ts";
import { OpenFiles, openSegmentsDefault } from "./open-files.ts";

/** Zeros are written in chunks of this size. */
const zeroChunkBytes = 4 * 1_024 * 1_024;
const zeroBlockBytes = 65_536;
/** How much of the next segment is zeroed with one sync when preallocation is behind. */
const overdueChunksMax = 32;
const overdueBytesMax = 8 * 1_024 * 1_024;
/**
 * How many trimmed segments are kept for recycling: one, or this fraction of a long log, which is how much is
 * trimmed at a time. A log that has shrunk to one segment is quiet, and keeps none.
 */
const recycledSegmentsMin = 1;
const recycledSegmentsFraction = 1 / 8;

/** Controls the creation of a segment while the log accepts appends. */
interface Background {
  /**
   * Waits until the zeros at this offset may be written, or throws to cancel.
   * @returns the highest offset at which a write may start now.
   */
  pace(offset: number): Task<number>;
  /** Receives the error of each concurrent write at once. The creation fails only when all have ended. */
  onWriteError(error: Error): void;
}

/** The position of the log's first record. */
export interface LogStart {
  readonly filePosition: FilePosition;
  readonly end: LogEnd;
}

const untrimmedStart: LogStart = {
  filePosition: { segment: 0, offset: segmentHeaderBytes },
  end: emptyLogEnd,
};

/** The segment files of one log. */
export class LogFiles {
  readonly disk: Disk;
  readonly directory: string;
  readonly segmentBytes: number;
  private readonly aheadBytes: number;
  /** Seed of every checksum in the directory. */
  readonly seed: number;
  /** How many segments recovery opens at a time. One by one, thousands would take seconds. */
  readonly openWidth: number;
  identity: Identity;
  /** The log's segments by number, excluding the preallocated one. */
  readonly segments: Map<number, Segment> = new Map<number, Segment>();
  /** Where the log's files begin. */
  start: LogStart = untrimmedStart;
  /** The log's end before the first record of a segment, where that is known. */
  readonly segmentStarts: Map<number, LogEnd> = new Map<number, LogEnd>();
  /**
   * Trimmed segments that are kept for recycling. They keep their names, which recovery recognizes as
   * obsolete.
   */
  private readonly recycled: number[] = [];
  private readonly openFiles: OpenFiles;
  private readonly zeros = new Uint8Array(zeroBlockBytes);

  constructor(
    disk: Disk,
    directory: string,
    sizes: {
      readonly segmentBytes: number;
      readonly aheadBytes: number;
      readonly openSegmentsMax?: number;
    },
    identity: Identity,
  ) {
    this.disk = disk;
    this.directory = directory;
    this.segmentBytes = sizes.segmentBytes;
    this.aheadBytes = sizes.aheadBytes;
    this.identity = identity;
    this.seed = directorySeed(identity.directoryId);
    const { openSegmentsMax = openSegmentsDefault } = sizes;
    this.openFiles = new OpenFiles(disk, openSegmentsMax);
    this.openWidth = Math.ceil(openSegmentsMax / 4);
  }

  path(number: number): string {
    return `${this.directory}/${segmentName(number)}`;
  }

  unfinishedPath(number: number): string {
    return `${this.directory}/${unfinishedName(number)}`;
  }

  get(number: number): Segment {
    const segment = this.segments.get(number);
    assert(segment !== undefined, "a segment in use is open");
    return segment;
  }

  /** Keeps the active segment open. */
  pin(number: number): void {
    this.openFiles.pin(this.get(number).file);
  }

  /** Keeps the next segment open. */
  pinNext({ file }: Segment): void {
    this.openFiles.pinNext(file);
  }

  get lastNumber(): number {
    let last = -1;
    for (const number of this.segments.keys()) if (number > last) last = number;
    return last;
  }

  /** Whether the log may start a segment with this number. */
  isValidSegmentNumber(number: number): boolean {
    return number <= (this.start.filePosition.segment > 0 ? segmentNumberMax : untrimmedSegmentNumberMax);
  }

  *open(number: number): Task<Segment> {
    const file = yield* wait<DiskFile>((done) => this.disk.open(this.path(number), "existing", done));
    const size = yield* wait<number>((done) => file.size(done));
    return this.segment(number, file, size);
  }

  /** Adds existing files to `segments`, in the order given. After an error, it holds those that were opened. */
  *openAll(numbers: readonly number[]): Task<void> {
    const opened = new Map<number, Segment>();
    const open = this.open.bind(this);
    try {
      yield* forEachConcurrently(numbers, this.openWidth, function* (number) {
        opened.set(number, yield* open(number));
      });
    } finally {
      for (const number of numbers)
        if (opened.has(number)) this.segments.set(number, opened.get(number) as Segment);
    }
  }

  /** Wraps an open file as a segment. The file cache may close and reopen it from now on. */
  segment(number: number, file: DiskFile, size: number): Segment {
    return { number, file: this.openFiles.adopt(this.path(number), file), size };
  }

  /**
   * Creates a zero-filled segment, durably and under its final name. On an error, a partial file may remain
   * under the temporary name.
   * @param background omit it if there are no concurrent appends to delay.
   */
  *create(number: number, size: number, background?: Background): Task<Segment> {
    const unfinished = this.unfinishedPath(number);
    const file = yield* wait<DiskFile>((done) => this.disk.open(unfinished, "new", done));
    try {
      // From now on this file proves that the previous segment existed, even if a power failure loses that
      // one.
      yield* this.syncDirectory();
      yield* background === undefined
        ? this.fillAtOnce(file, size)
        : this.fillGradually(file, size, background);
      yield* wait<void>((done) => this.disk.rename(unfinished, this.path(number), done));
      yield* this.syncDirectory();
    } catch (error) {
      // Do not wait for the close: the node keeps acknowledging until the failure is reported.
      file.close(() => undefined);
      throw error;
    }
    return this.segment(number, file, size);
  }

  /**
   * Uses small writes, because Linux caches a large write in pages of up to 2 MiB, and then scans the whole
   * page for each append to it. That tripled the CPU time of a small synced write.
   */
  private *fillAtOnce(file: DiskFile, size: number): Task<void> {
    for (let at = 0; at < size; at += zeroBlockBytes)
      yield* this.zero(file, at, Math.min(size, at + zeroBlockBytes));
    yield* wait<void>((done) => file.sync(done));
  }

  /**
   * Syncs each chunk, so that no append waits behind a large sync. Overdue chunks share a sync, because one sync
   * of the log covers many times as much: with slow syncs or long turns, the zeros would never catch up.
   */
  private *fillGradually(file: DiskFile, size: number, { pace, onWriteError }: Background): Task<void> {
    const { aheadBytes } = this;
    const chunkEnd = (start: number): number => Math.min(size, start + aheadBytes);
    const zeroChunk = (start: number): Task<void> =>
      wait<void>((done) =>
        runTask(this.zero(file, start, chunkEnd(start)), (error) => {
          if (error !== undefined) onWriteError(error);
          done(error, undefined);
        }),
      );
    const chunksMax = Math.min(overdueChunksMax, Math.ceil(overdueBytesMax / aheadBytes));
    for (let at = 0; at < size;) {
      const allowed = Math.min(yield* pace(at), size - 1);
      const count = Math.min(chunksMax, 1 + Math.floor((allowed - at) / aheadBytes));
      if (count === 1) yield* this.zeroSynced(file, at, chunkEnd(at));
      else {
        const starts = Array.from({ length: count }, (_, chunk) => at + chunk * aheadBytes);
        yield* forEachConcurrently(starts, count, zeroChunk);
        yield* wait<void>((done) => file.sync(done));
      }
      at += count * aheadBytes;
    }
  }

  /**
   * Recycles a trimmed segment, durably and under its new name. Overwriting allocated blocks costs half as
   * much as zero-filling new ones first. The old content stays in the file, but cannot be mistaken for the
   * log's tail:
   * - A header's checksum is seeded with its segment number, and a file never gets the same number twice. The
   *   same bytes under two seeds always have different checksums.
   * - If a crash leaves a new header in front of old records, they do not continue the checksum chain.
   * @returns undefined if there is no segment to recycle.
   */
  *recycle(number: number): Task<Segment | undefined> {
    // Take it first, because `removeRecycled` may run during the rename.
    const recycledNumber = this.recycled.shift();
    if (recycledNumber === undefined) return undefined;
    assert(recycledNumber < number, "a recycled file gets a higher segment number");
    try {
      yield* wait<void>((done) => this.disk.rename(this.path(recycledNumber), this.path(number), done));
    } catch (error) {
      this.recycled.unshift(recycledNumber);
      throw error;
    }
    yield* this.syncDirectory();
    return yield* this.open(number);
  }

  *zeroSynced(file: DiskFile, from: number, to: number): Task<void> {
    for (const { at, parts } of this.zeroChunks(from, to))
      yield* wait<void>((done) => file.writeSynced(at, parts, done));
  }

  /** The caller syncs. */
  *zero(file: DiskFile, from: number, to: number): Task<void> {
    for (const { at, parts } of this.zeroChunks(from, to))
      yield* wait<void>((done) => file.write(at, parts, done));
  }

  private *zeroChunks(from: number, to: number): Generator<{ at: number; parts: Uint8Array[] }> {
    for (let at = from; at < to; at += zeroChunkBytes) {
      const end = Math.min(to, at + zeroChunkBytes);
      const parts: Uint8Array[] = [];
      for (let n = at; n < end; n += zeroBlockBytes) {
        parts.push(this.zeros.subarray(0, Math.min(zeroBlockBytes, end - n)));
      }
      yield { at, parts };
    }
  }

  /**
   * Closes and removes segments, newest first and each durably. A crash cannot leave a gap, so a gap means
   * data loss.
   */
  *remove(segments: readonly Segment[]): Task<void> {
    for (const segment of [...segments].sort((a, b) => b.number - a.number)) {
      this.segments.delete(segment.number);
      this.segmentStarts.delete(segment.number);
      yield* wait<void>((done) => segment.file.close(done));
      yield* wait<void>((done) => this.disk.remove(this.path(segment.number), done));
      yield* this.syncDirectory();
    }
  }

  /**
   * Closes and removes the segments before the log's start, oldest first, keeping some for recycling. After a
   * crash, recovery removes the rest.
   */
  *removeTrimmed(): Task<void> {
    const trimmed = [...this.segments.values()].filter(
      ({ number }) => number < this.start.filePosition.segment,
    );
    const remaining = this.segments.size - trimmed.length;
    const recycledMax =
      remaining > 1 ? Math.max(recycledSegmentsMin, remaining * recycledSegmentsFraction) : 0;
    // The log may have been longer at an earlier trim.
    for (const number of this.recycled.splice(Math.ceil(recycledMax)))
      yield* wait<void>((done) => this.disk.remove(this.path(number), done));
    for (const segment of trimmed.sort((a, b) => a.number - b.number)) {
      this.segments.delete(segment.number);
      this.segmentStarts.delete(segment.number);
      yield* wait<void>((done) => segment.file.close(done));
      if (segment.size === this.segmentBytes && this.recycled.length < recycledMax)
        this.recycled.push(segment.number);
      else yield* wait<void>((done) => this.disk.remove(this.path(segment.number), done));
    }
    if (trimmed.length > 0) yield* this.syncDirectory();
  }

  /** Removes the files kept for recycling. @returns whether there were any. */
  *removeRecycled(): Task<boolean> {
    const recycled = this.recycled.splice(0);
    for (const number of recycled) yield* wait<void>((done) => this.disk.remove(this.path(number), done));
    if (recycled.length > 0) yield* this.syncDirectory();
    return recycled.length > 0;
  }

  /**
   * Removes partly created segments. Each proves that its predecessor existed, so it must be removed before
   * that one. The directory sync also makes a killed process's creations and removals durable.
   */
  *removeUnfinished(): Task<void> {
    const names = yield* wait<readonly string[]>((done) => this.disk.list(this.directory, done));
    for (const name of names.filter((one) => unfinishedNumber(one) !== undefined))
      yield* wait<void>((done) => this.disk.remove(`${this.directory}/${name}`, done));
    yield* this.syncDirectory();
  }

  syncDirectory(): Task<void> {
    return wait<void>((done) => this.disk.syncDirectory(this.directory, done));
  }

  /** Encodes a segment's header page. The file length that it records must be durable. */
  header(segment: Segment, generation: number, previous: LogEnd, syncedPosition: number): Uint8Array {
    const { cluster, group, node, directoryId, voters } = this.identity;
    const { number, size: fileBytes } = segment;
    const owner = { cluster, group, node, directoryId, voters };
    return encodeSegmentHeader(
      { number, generation, previous, syncedPosition, fileBytes, ...owner },
      this.seed,
    );
  }

  *close(): Task<void> {
    for (const { file } of this.segments.values())
      if (this.openFiles.isOpen(file)) yield* wait<void>((done) => file.close(done));
    this.segments.clear();
  }
}
