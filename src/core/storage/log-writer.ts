import { assert } from "../base/assert.ts";
import { type Entry, endOf, type LogEnd, recordParts } from "../base/entry.ts";
import { LogError } from "../base/errors.ts";
import { type Task, wait } from "../base/task.ts";
import { isFull } from "../io/disk.ts";
import type { Checkpoint } from "./checkpoint.ts";
import {
  type CorruptRange,
  type CorruptRanges,
  extendToSegmentEnd,
  mayNotFit,
  startOf,
  truncateRange,
} from "./corruption.ts";
import { encodeBatchHeader } from "./format/batch.ts";
import {
  batchHeaderBytes,
  type FilePosition,
  frameAlignmentBytes,
  frameBytes,
  positionOf,
  segmentHeaderBytes,
} from "./format/format.ts";
import type { SyncMarker } from "./format/meta.ts";
import type { Segment } from "./format/segment.ts";
import type { LogFiles } from "./log-files.ts";
import { type LogView, locate } from "./log-reader.ts";
import type { MetaFile } from "./meta-file.ts";
import { OffsetTables } from "./offset-tables.ts";
import type { StoreOptions } from "./options.ts";
import type { OpenedLog } from "./recovery/opened-log.ts";
import { beginRepair, type RepairProgress, type RepairRequest, repairRange } from "./repair.ts";
import { readWithRetries } from "./retrying-read.ts";
import { continues } from "./scanner.ts";
import type { SegmentPreallocator } from "./segment-preallocator.ts";
import type { SparseIndex } from "./sparse-index.ts";
import type { TruncateRequest } from "./store-types.ts";
import { saveTruncation, type TruncationPoint, truncateLog, truncationWithin } from "./truncate.ts";

/**
 * A segment ends with zeros. Without them, recovery could not detect that a shortened file had lost records.
 */
const trailingZeroBytes = frameAlignmentBytes;

/** The zeros after a frame's records, by length. */
const zeros = new Uint8Array(frameAlignmentBytes + trailingZeroBytes);
const paddings: readonly Uint8Array[] = Array.from(zeros, (_, length) => zeros.subarray(0, length));

/**
 * The single writer of a log's segments. Each method is a task, and only one runs at a time. When one
 * returns, its writes are synced.
 */
export class LogWriter {
  readonly files: LogFiles;
  readonly index: SparseIndex;
  readonly tables: OffsetTables | undefined;
  readonly corruptRanges: CorruptRanges;
  readonly checkpoint: Checkpoint;
  private readonly options: StoreOptions;
  private readonly meta: MetaFile;
  private readonly preallocator: SegmentPreallocator;
  private readonly found: (range: CorruptRange) => void;
  /** The end of the synced records. */
  end: LogEnd;
  /** The position of the next frame. */
  filePosition: FilePosition;
  private headerWritten: boolean;
  /** Some synced records are covered by neither the last truncation record nor the sync marker. */
  private unmarked: boolean;
  /** The end of the previous segment, for the headers of a new one. */
  private syncedBefore: number;
  /** The progress of a chunked repair. */
  private repairProgress: RepairProgress | undefined;

  constructor(
    opened: OpenedLog,
    options: StoreOptions,
    preallocator: SegmentPreallocator,
    found: (range: CorruptRange) => void,
    tableFailed: (error: Error) => void,
  ) {
    const { scan } = opened;
    this.files = opened.files;
    this.meta = opened.meta;
    this.options = options;
    this.preallocator = preallocator;
    this.found = found;
    this.index = scan.index;
    this.corruptRanges = scan.corruptRanges;
    this.checkpoint = opened.checkpoint;
    this.end = scan.end;
    this.filePosition = scan.filePosition;
    this.files.pin(scan.filePosition.segment);
    this.headerWritten = opened.headerWritten;
    this.syncedBefore = this.endBefore(scan.filePosition.segment);
    const { lastTruncation, mark } = opened.meta.record;
    this.unmarked = !continues((mark ?? lastTruncation).previous, scan.end);
    if (options.offsetTables === true)
      this.tables = new OffsetTables(this, opened.tabled, () => !preallocator.full, tableFailed);
  }

  /**
   * A previous process may have started a segment and written nothing more. The segment before it was synced
   * then, or during recovery.
   */
  private endBefore(segment: number): number {
    const before = this.files.segments.get(segment - 1);
    return before === undefined ? 0 : positionOf(before.number, before.size);
  }

  private get active(): Segment {
    return this.files.get(this.filePosition.segment);
  }

  private get position(): number {
    return positionOf(this.filePosition.segment, this.filePosition.offset);
  }

  /** The synced end of the log and its file position. */
  get syncedEnd(): SyncMarker {
    return { position: this.position, previous: this.end };
  }

  /** Free bytes in the active segment; 0 while a truncation is removing it. */
  get freeBytes(): number {
    const size = this.files.segments.get(this.filePosition.segment)?.size ?? 0;
    return Math.max(0, size - this.filePosition.offset);
  }

  /** A point-in-time view of the log, for one read. */
  view(): LogView {
    return {
      files: this.files,
      index: this.index,
      truncation: this.meta.record.lastTruncation,
      limit: {
        filePosition: this.filePosition,
        previous: this.end,
        syncedPosition: Number.POSITIVE_INFINITY,
      },
      obsoleteUpTo: this.corruptRanges.obsoleteUpTo,
      readBytesMax: this.options.readBytesMax,
      onCorruption: (range) => {
        if (this.corruptRanges.add(range)) this.found(range);
      },
    };
  }

  // ---- Append

  /**
   * Writes a prefix of `entries` as one batch and syncs.
   * @returns the number of entries written, at least one.
   */
  *append(entries: readonly Entry[]): Task<number> {
    const first = entries[0];
    assert(first !== undefined && first.index === this.end.index + 1, "entries are written in order");
    assert(first.pos === this.end.pos, "an entry's pos continues the log");
    yield* this.reserveRestOfSegment();
    if (this.mayOutrunPreallocation(entries)) yield* wait<void>((done) => this.preallocator.whenIdle(done));
    if (!this.fits(first.size)) {
      // On a full disk the next segment may take long to appear, and its header is what proves the earlier
      // records synced. Also, this gives a log that is never idle a marker with the commit index, so that
      // recovery need not read those entries twice.
      yield* this.mark();
      yield* this.roll();
    }
    const batch = this.nextBatch(entries);
    const last = batch[batch.length - 1];
    assert(last !== undefined, "a batch has an entry");
    const at = this.filePosition;
    yield* this.writeFrame(batch, last.pos + last.size - first.pos);
    this.index.add(first.index, positionOf(at.segment, at.offset));
    this.tables?.appended(batch, at.offset + batchHeaderBytes);
    this.end = endOf(last);
    this.unmarked = true;
    return batch.length;
  }

  /**
   * Appends can fill the small first segment faster than the next one is preallocated. They enter its reserve only
   * once that has succeeded or found the disk full, because until then nothing stops the clients.
   */
  private mayOutrunPreallocation(entries: readonly Entry[]): boolean {
    const { segmentBytes, reserveBytes, batchBytesMax } = this.options;
    if (this.filePosition.segment > 0 || this.active.size >= segmentBytes) return false;
    const bytes = Math.min(batchBytesMax, endOf(entries.at(-1) as Entry).pos - this.end.pos);
    return this.preallocator.isUndecided && this.freeBytes - bytes < reserveBytes;
  }

  /** Whether a batch fits into the segment. A segment's first batch may make it grow. */
  private fits(payloadBytes: number): boolean {
    return (
      this.filePosition.offset === segmentHeaderBytes || this.frameFits(payloadBytes + trailingZeroBytes)
    );
  }

  private nextBatch(entries: readonly Entry[]): readonly Entry[] {
    let count = 0;
    let bytes = 0;
    for (const entry of entries) {
      const larger = bytes + entry.size;
      if (count > 0 && (larger > this.options.batchBytesMax || !this.frameFits(larger + trailingZeroBytes)))
        break;
      bytes = larger;
      count += 1;
    }
    return count === entries.length ? entries.slice() : entries.slice(0, count);
  }

  /** Whether a frame fits into the segment. */
  private frameFits(payloadBytes: number): boolean {
    return this.filePosition.offset + frameBytes(payloadBytes) <= this.active.size;
  }

  /** Switches to the preallocated segment, waiting for it if necessary. */
  private *roll(): Task<void> {
    const segment = yield* wait<Segment>((done) => this.preallocator.take(done));
    assert(segment.number === this.filePosition.segment + 1, "segments follow each other");
    this.files.segments.set(segment.number, segment);
    this.files.segmentStarts.set(segment.number, this.end);
    this.syncedBefore = this.position;
    this.filePosition = { segment: segment.number, offset: segmentHeaderBytes };
    this.files.pin(segment.number);
    this.headerWritten = false;
    this.tables?.rolled();
    this.preallocator.keepAheadOf(segmentHeaderBytes, segment.size);
    this.preallocator.ensureNext();
  }

  /** One synced write: the segment header if needed, the batch header, the records, and zero padding. */
  private *writeFrame(entries: readonly Entry[], payloadBytes: number): Task<void> {
    const { segment: number, offset } = this.filePosition;
    const segment = this.active;
    const generation = this.meta.record.lastTruncation.generation;
    const fresh = offset === segmentHeaderBytes && !this.headerWritten;
    const next = offset + frameBytes(payloadBytes);
    const tailBytes = next + trailingZeroBytes > segment.size ? trailingZeroBytes : 0;
    const grows = next + tailBytes > segment.size;
    if (grows) yield* this.grow(segment, next + tailBytes);
    const syncedPosition = fresh ? this.syncedBefore : this.position;
    const paddingBytes = frameBytes(payloadBytes) - batchHeaderBytes - payloadBytes;
    const header = encodeBatchHeader(
      { generation, previous: this.end, count: entries.length, payloadBytes, paddingBytes, syncedPosition },
      this.files.seed,
      this.position,
    );
    const parts = recordParts(entries);
    parts.unshift(header);
    if (paddingBytes + tailBytes > 0) parts.push(paddings[paddingBytes + tailBytes] as Uint8Array);
    // A segment that grew needs a header with its new length.
    const needsSegmentHeader = fresh || grows;
    if (needsSegmentHeader) parts.unshift(this.files.header(segment, generation, this.end, syncedPosition));
    yield* wait<void>((done) => segment.file.writeSynced(needsSegmentHeader ? 0 : offset, parts, done));
    this.filePosition = { segment: number, offset: next };
    this.preallocator.keepAheadOf(next, segment.size);
    this.headerWritten = true;
  }

  /**
   * Extends a segment for an oversized frame. The new length is durable before a header records it. On a full
   * disk, waits for space.
   */
  private *grow(segment: Segment, size: number): Task<void> {
    for (;;) {
      try {
        yield* this.files.zeroSynced(segment.file, segment.size, size);
        segment.size = size;
        return;
      } catch (error) {
        if (!isFull(error)) throw error;
      }
      yield* wait<void>((done) => this.preallocator.awaitSpace(done));
    }
  }

  /**
   * Writes a sync marker: evidence that everything so far is synced. It is stored away from the records, so
   * that losing the last of them, a whole sector for example, does not lose the evidence too.
   * Source: Alagappan et al., Protocol-Aware Recovery (FAST 2018).
   */
  *mark(): Task<void> {
    if (!this.unmarked) return;
    yield* wait<void>((done) => this.meta.saveSyncMarker(this.syncedEnd, done));
    this.unmarked = false;
  }

  /** Resets the writer to an empty log that continues after `end`. */
  restart(end: LogEnd): void {
    this.index.truncate(0);
    this.corruptRanges.clear();
    this.end = end;
    this.unmarked = false;
    this.tables?.restarted();
  }

  // ---- Truncate

  /**
   * Truncates the log from `from` on. `before` is the log end at that point, needed if it cannot be read from
   * disk.
   */
  *truncate(request: TruncateRequest): Task<void> {
    if (request.from > this.end.index) return;
    const point = yield* this.truncationPoint(request);
    const { segment } = point.filePosition;
    const later = [...this.files.segments.values()].filter((known) => known.number > segment);
    if (later.length > 0) {
      yield* wait<void>((done) => this.preallocator.whenIdle(done, "abandoned"));
      const unusable = this.preallocator.retarget(segment + 1);
      if (unusable !== undefined) later.push(unusable);
    }
    this.index.truncate(positionOf(segment, point.filePosition.offset));
    this.tables?.truncate(point.end, point.filePosition);
    this.corruptRanges.truncate(request.from, point.end, point.filePosition);
    this.filePosition = yield* truncateLog(this.files, this.meta, point, later);
    this.files.pin(this.filePosition.segment);
    this.headerWritten = true;
    this.end = point.end;
    this.unmarked = false;
    this.preallocator.keepAheadOf(this.filePosition.offset, this.active.size);
    this.preallocator.release();
    const { repairWrite: repair } = this.meta.record;
    // Other records will be written over the repaired range, and recovery must not rewrite those before
    // checking them.
    const isTruncated = repair !== undefined && positionOf(repair.segment, repair.from) >= this.position;
    yield* this.clearRepairRecord(isTruncated ? Number.POSITIVE_INFINITY : 0);
  }

  private *truncationPoint({ from, before, onReadError }: TruncateRequest): Task<TruncationPoint> {
    const found = yield* readWithRetries(() => locate(this.view(), from), onReadError);
    if (found === undefined) return yield* this.truncationPointInCorruption(from, before);
    const dirtyTo = this.dirtyTo("batch" in found ? found.batch.filePosition : found);
    // The disk now returns records that were unreadable during recovery, and they are stale: the caller
    // continues from others.
    if ("batch" in found && before !== undefined && !continues(found.before, before))
      return yield* this.truncationPointInCorruption(from, before);
    if ("batch" in found) return truncationWithin(found.batch, found.offset, found.before, dirtyTo);
    // A corrupt range starts here. Truncate all of it.
    const range = this.corruptRanges.at(from);
    assert(range !== undefined, "corruption found by a read is recorded");
    // The known range starts earlier: the disk returned more of it this time.
    if (range.before.index + 1 !== from) return yield* this.truncationPointInCorruption(from, before);
    if (range.batch !== undefined) return truncationWithin(range.batch, found.offset, range.before, dirtyTo);
    // Remove the header too: if it became readable again, it would count as valid.
    const filePosition = startOf(range);
    return { filePosition, batch: undefined, end: range.before, dirtyTo: this.dirtyTo(filePosition) };
  }

  /** The offset up to which the truncated segment may contain data. */
  private dirtyTo({ segment }: FilePosition): number {
    return segment === this.filePosition.segment ? this.filePosition.offset : this.files.get(segment).size;
  }

  private *truncationPointInCorruption(from: number, before: LogEnd | undefined): Task<TruncationPoint> {
    const range = this.corruptRanges.at(from);
    if (range === undefined || before?.index !== from - 1) {
      throw new LogError("damaged", `the log cannot be cut at ${from}: the record before is damaged`);
    }
    const { remaining, filePosition, batch } = truncateRange(range, before);
    // Read errors can be transient. Zero the range, or truncated records could reappear before the truncation
    // point.
    for (const { segment, from, to } of remaining.extents)
      yield* this.files.zeroSynced(this.files.get(segment).file, from, to);
    this.corruptRanges.remove(range);
    this.corruptRanges.add(remaining);
    return { filePosition, batch, end: before, dirtyTo: this.dirtyTo(filePosition) };
  }

  /**
   * Repaired records may be larger than the corrupt ones. If the log was truncated right after a corrupt
   * range and they may not fit, reserve the rest of this segment for them and continue in the next. Only the
   * truncation record shows where such a range ends, so it moves too.
   */
  private *reserveRestOfSegment(): Task<void> {
    if (this.undersizedRangeAtEnd() === undefined) return;
    yield* this.roll();
    const range = this.undersizedRangeAtEnd();
    if (range !== undefined) this.corruptRanges.replace(range, extendToSegmentEnd(this.files, range));
    yield* saveTruncation(this.meta, this.filePosition, this.end);
  }

  /** The corrupt range at the very end of the log, if the repaired records may not fit in it. */
  private undersizedRangeAtEnd(): CorruptRange | undefined {
    const range = this.corruptRanges.all[this.corruptRanges.all.length - 1];
    if (range === undefined || !continues(range.after, this.end) || !mayNotFit(range)) return undefined;
    return continues(this.meta.record.lastTruncation.previous, this.end) ? range : undefined;
  }

  // ---- Repair

  /**
   * Writes a peer's copies over a corrupt range that they cover, or over the chunk of the first range that
   * ends at `upTo`.
   * @returns false if they do not chain with the surrounding records, or are stale.
   */
  *repair(repair: RepairRequest): Task<boolean> {
    yield* this.reserveRestOfSegment();
    const begin = repair.stale ? undefined : beginRepair(this.corruptRanges, this.repairProgress, repair);
    if (begin === undefined) return false;
    // Copies may end up at other positions than the original records.
    yield* this.checkpoint.remove();
    let { range } = begin.progress;
    this.index.forgetVisited();
    this.tables?.discard((number) => range.extents.some(({ segment }) => segment === number));
    const onRelocated = (old: CorruptRange, fresh: CorruptRange): void => {
      this.corruptRanges.replace(old, fresh);
      range = fresh;
    };
    const log = { files: this.files, meta: this.meta, onRelocated };
    let filled: RepairProgress | undefined;
    try {
      filled = yield* repairRange(log, begin.progress, begin.copies);
    } catch (error) {
      // A segment could not grow. The range stays corrupt, and the next repair starts from its beginning.
      if (!isFull(error)) throw error;
    }
    const left = filled?.range;
    if (left !== undefined && left.before.index === left.after.index) yield* this.clearRepairRecord(1);
    // If a truncation was requested in the meantime, the range stays corrupt, and the truncation removes its
    // content.
    this.repairProgress = repair.stale ? undefined : filled;
    if (this.repairProgress === undefined) return false;
    this.corruptRanges.replace(range, this.repairProgress.range);
    this.forgetSegmentStarts(range);
    return true;
  }

  /**
   * Copies are packed more densely than the originals, so segments inside the range now start with other
   * records.
   */
  private forgetSegmentStarts({ extents }: CorruptRange): void {
    for (const { segment } of extents.slice(1))
      if (segment !== extents[0]?.segment) this.files.segmentStarts.delete(segment);
  }

  /**
   * Clears the repair record if no corrupt ranges remain apart from `filled` repaired ones: recovery has
   * nothing to rewrite.
   */
  private *clearRepairRecord(filled: number): Task<void> {
    if (this.corruptRanges.all.length > filled || this.meta.record.repairWrite === undefined) return;
    yield* wait<void>((done) => this.meta.saveRepair(undefined, done));
  }
}
