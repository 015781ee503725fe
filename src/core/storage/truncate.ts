import type { LogEnd } from "../base/entry.ts";
import { type Task, wait } from "../base/task.ts";
import type { LocatedBatch } from "./corruption.ts";
import { type BatchHeader, encodeBatchHeader } from "./format/batch.ts";
import { alignUp, batchHeaderBytes, type FilePosition, positionOf } from "./format/format.ts";
import type { Truncation } from "./format/meta.ts";
import type { Segment } from "./format/segment.ts";
import type { LogFiles } from "./log-files.ts";
import type { MetaFile } from "./meta-file.ts";

/** Where the log will end after a truncation. */
export interface TruncationPoint {
  /** The position after the last byte that is kept. */
  readonly filePosition: FilePosition;
  /** The batch that contains the truncation point; undefined if the point is between two batches. */
  readonly batch: LocatedBatch | undefined;
  readonly end: LogEnd;
  /** Bytes of the segment up to here may be non-zero. */
  readonly dirtyTo: number;
}

/**
 * Truncates the log so that the removed entries can never reappear:
 * 1. Record the truncation durably in the meta file. After any later crash, recovery sees the truncated log.
 * 2. Remove a partly created segment, then the later segments, last first, each durably.
 * 3. Rewrite the header of the split batch to count only the kept records, and zero all bytes after them.
 *
 * Everything before the truncation point must already be durable.
 * @returns the position of the next batch.
 */
export function* truncateLog(
  files: LogFiles,
  meta: MetaFile,
  point: TruncationPoint,
  later: readonly Segment[],
): Task<FilePosition> {
  const { segment: number, offset } = point.filePosition;
  yield* saveTruncation(meta, point.filePosition, point.end);
  // Closing a log can leave its next segment partly created.
  if (later.length > 0) yield* files.removeUnfinished();
  yield* files.remove(later);
  const segment = files.get(number);
  yield* clipBatch(files, segment, point);
  yield* files.zero(segment.file, offset, Math.min(point.dirtyTo, segment.size));
  yield* wait<void>((done) => segment.file.sync(done));
  return { segment: number, offset: alignUp(offset) };
}

/**
 * Records the log's new end. From now on, only batches of the new generation are valid at or after `place`.
 */
export function* saveTruncation(meta: MetaFile, filePosition: FilePosition, end: LogEnd): Task<void> {
  const truncation: Truncation = {
    filePosition,
    generation: meta.record.lastTruncation.generation + 1,
    previous: end,
  };
  yield* wait<void>((done) => meta.saveTruncation(truncation, done));
}

/** Writes the new header of a split batch. The caller syncs. */
export function* clipBatch(files: LogFiles, segment: Segment, point: TruncationPoint): Task<void> {
  if (point.batch === undefined) return;
  const clipped = clippedHeader(point.batch, point.filePosition.offset, point.end);
  yield* writeHeader(files, segment, point.batch.filePosition, clipped);
}

function clippedHeader({ filePosition, header }: LocatedBatch, offset: number, end: LogEnd): BatchHeader {
  const payloadBytes = offset - filePosition.offset - batchHeaderBytes;
  const paddingBytes = alignUp(payloadBytes) - payloadBytes;
  return { ...header, count: end.index - header.previous.index, payloadBytes, paddingBytes };
}

/**
 * A header lies within one sector, so a crash leaves either the new one or the old one, which the recorded
 * truncation clips.
 */
function* writeHeader(
  files: LogFiles,
  segment: Segment,
  filePosition: FilePosition,
  header: BatchHeader,
): Task<void> {
  const bytes = encodeBatchHeader(header, files.seed, positionOf(filePosition.segment, filePosition.offset));
  yield* wait<void>((done) => segment.file.write(filePosition.offset, [bytes], done));
}

/**
 * Rewrites the header of the batch that the last truncation split. The caller syncs. That truncation's sync
 * may have failed, and then the disk would return the old header, which counts removed records. Only the last
 * truncation record shows that they were removed, and the next would overwrite it. Uses the header already
 * read, because a second read may return something else.
 */
export function* rewriteClippedHeader(
  files: LogFiles,
  segment: Segment,
  truncation: Truncation,
  batch: LocatedBatch,
): Task<void> {
  yield* writeHeader(files, segment, batch.filePosition, headerAfterTruncation(truncation, batch));
}

/**
 * A batch's header as the last truncation leaves it. After a truncation inside a corrupt range, it may count
 * more records than before, because the leader's are smaller.
 */
export function headerAfterTruncation(truncation: Truncation, batch: LocatedBatch): BatchHeader {
  const offset = endAfterTruncation(truncation, batch);
  const { filePosition } = truncation;
  const isThere = batch.filePosition.segment === filePosition.segment && offset === filePosition.offset;
  const ends = isThere && batch.header.generation < truncation.generation;
  return ends ? clippedHeader(batch, offset, truncation.previous) : batch.header;
}

/** The file offset at which a batch's records end, taking the last truncation into account. */
export function endAfterTruncation(truncation: Truncation, batch: LocatedBatch): number {
  const { segment, offset } = truncation.filePosition;
  const { filePosition, header } = batch;
  const payloadEnd = payloadEndOf(batch);
  const isInside = segment === filePosition.segment && offset > filePosition.offset && offset < payloadEnd;
  return isInside && header.generation < truncation.generation ? offset : payloadEnd;
}

export function payloadEndOf({ filePosition, header }: LocatedBatch): number {
  return filePosition.offset + batchHeaderBytes + header.payloadBytes;
}

/**
 * The truncation point after a batch's last valid record; before the batch if none of its records is kept.
 */
export function truncationWithin(
  batch: LocatedBatch,
  offset: number,
  end: LogEnd,
  dirtyTo: number,
): TruncationPoint {
  if (end.index === batch.header.previous.index)
    return { filePosition: batch.filePosition, batch: undefined, end, dirtyTo };
  return { filePosition: { segment: batch.filePosition.segment, offset }, batch, end, dirtyTo };
}
