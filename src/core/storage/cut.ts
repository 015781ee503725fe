import type { LogEnd } from "../base/entry.ts";
import type { Task } from "../base/task.ts";
import { wait } from "../base/task.ts";
import type { BatchHeader } from "./batch.ts";
import { encodeBatchHeader } from "./batch.ts";
import type { PlacedBatch } from "./damage.ts";
import type { Place } from "./format.ts";
import { alignUp, batchHeaderBytes, positionOf } from "./format.ts";
import type { LogFiles } from "./log-files.ts";
import type { Cut } from "./meta.ts";
import type { MetaFile } from "./meta-file.ts";
import type { Segment } from "./segment.ts";

/** Where the log will end after a truncation. */
export interface CutPoint {
  /** The position after the last byte that is kept. */
  readonly place: Place;
  /** The batch that contains the truncation point; undefined if the point is between two batches. */
  readonly batch: PlacedBatch | undefined;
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
export function* cutLog(
  files: LogFiles,
  meta: MetaFile,
  point: CutPoint,
  later: readonly Segment[],
): Task<Place> {
  const { segment: number, offset } = point.place;
  yield* saveCut(meta, point.place, point.end);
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
export function* saveCut(meta: MetaFile, place: Place, end: LogEnd): Task<void> {
  const cut: Cut = {
    place,
    generation: meta.record.cut.generation + 1,
    previous: end,
  };
  yield* wait<void>((done) => meta.saveCut(cut, done));
}

/** Writes the new header of a split batch. The caller syncs. */
export function* clipBatch(files: LogFiles, segment: Segment, point: CutPoint): Task<void> {
  if (point.batch === undefined) return;
  const clipped = clippedHeader(point.batch, point.place.offset, point.end);
  yield* writeHeader(files, segment, point.batch.place, clipped);
}

function clippedHeader({ place, header }: PlacedBatch, offset: number, end: LogEnd): BatchHeader {
  const payloadBytes = offset - place.offset - batchHeaderBytes;
  const paddingBytes = alignUp(payloadBytes) - payloadBytes;
  return { ...header, count: end.index - header.previous.index, payloadBytes, paddingBytes };
}

/**
 * A header lies within one sector, so a crash leaves either the new one or the old one, which the recorded
 * truncation clips.
 */
function* writeHeader(files: LogFiles, segment: Segment, place: Place, header: BatchHeader): Task<void> {
  const bytes = encodeBatchHeader(header, files.seed, positionOf(place.segment, place.offset));
  yield* wait<void>((done) => segment.file.write(place.offset, [bytes], done));
}

/**
 * Rewrites the header of the batch that the last truncation split. The caller syncs. That truncation's sync
 * may have failed, and then the disk would return the old header, which counts removed records. Only the last
 * truncation record shows that they were removed, and the next would overwrite it. Uses the header already
 * read, because a second read may return something else.
 */
export function* clipBatchAgain(files: LogFiles, segment: Segment, cut: Cut, batch: PlacedBatch): Task<void> {
  const offset = endAfterCut(cut, batch);
  const { place } = cut;
  const isThere = batch.place.segment === place.segment && offset === place.offset;
  const ends = isThere && batch.header.generation < cut.generation;
  const header = ends ? clippedHeader(batch, offset, cut.previous) : batch.header;
  yield* writeHeader(files, segment, batch.place, header);
}

/** The file offset at which a batch's records end, taking the last truncation into account. */
export function endAfterCut(cut: Cut, batch: PlacedBatch): number {
  const { segment, offset } = cut.place;
  const { place, header } = batch;
  const payloadEnd = payloadEndOf(batch);
  const through = segment === place.segment && offset > place.offset && offset < payloadEnd;
  return through && header.generation < cut.generation ? offset : payloadEnd;
}

export function payloadEndOf({ place, header }: PlacedBatch): number {
  return place.offset + batchHeaderBytes + header.payloadBytes;
}

/**
 * The truncation point after a batch's last valid record; before the batch if none of its records is kept.
 */
export function cutWithin(batch: PlacedBatch, offset: number, end: LogEnd, dirtyTo: number): CutPoint {
  if (end.index === batch.header.previous.index)
    return { place: batch.place, batch: undefined, end, dirtyTo };
  return { place: { segment: batch.place.segment, offset }, batch, end, dirtyTo };
}
