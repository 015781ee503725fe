import { assert } from "../base/assert.ts";
import { decodeEntry, type Entry, endOf, type LogEnd, recordParts } from "../base/entry.ts";
import { type Task, wait } from "../base/task.ts";
import { type CorruptRange, type CorruptRanges, type Extent, indexesOf, newBatchFrom } from "./corruption.ts";
import { encodeBatchHeader } from "./format/batch.ts";
import {
  alignUp,
  batchHeaderBytes,
  frameAlignmentBytes,
  positionOf,
  segmentHeaderBytes,
} from "./format/format.ts";
import type { Segment } from "./format/segment.ts";
import type { LogFiles } from "./log-files.ts";
import type { MetaFile } from "./meta-file.ts";
import { continues } from "./scanner.ts";
import { clipBatch, truncationWithin } from "./truncate.ts";

/** A peer's copies of the records in a corrupt range. */
export interface RepairRequest {
  readonly entries: readonly Entry[];
  /** For a chunk, its end, which the caller has verified on a chain of records through the whole range. */
  readonly upTo: LogEnd | undefined;
  /** The end of the range that the chunk was verified against. A queued truncation may change the range. */
  readonly rangeEnd: LogEnd | undefined;
  /** Set as soon as a truncation is requested that makes other records belong in the range. */
  readonly stale: boolean;
}

/** The progress of a repair. Repaired records count once their extent is complete. */
export interface RepairProgress {
  /** The rest of the range. Its first extent is being written. */
  readonly range: CorruptRange;
  /** The end of the copies written so far. */
  readonly end: LogEnd;
  /** File offset of the next one, in the first extent. */
  readonly offset: number;
}

function initialProgress(range: CorruptRange): RepairProgress {
  return { range, end: range.before, offset: firstOffset(range.extents[0]) };
}

/** A new batch starts with its header. An intact batch continues where its records were. */
function firstOffset(extent: Extent | undefined): number {
  if (extent === undefined) return 0;
  return extent.lastIndex === undefined ? extent.from + batchHeaderBytes : extent.from;
}

/** @returns whether the copies are valid and chain from `before` to `after`. */
function chainsInto(before: LogEnd, entries: readonly Entry[], after: LogEnd): boolean {
  let end = before;
  for (const entry of entries) {
    const limit = entry.offset + entry.size;
    if (typeof decodeEntry(entry.block, entry.offset, limit, end) === "string") return false;
    end = endOf(entry);
  }
  return continues(end, after);
}

/**
 * @returns which copies to write and where; undefined if they do not chain with their neighbours or cover no
 * range.
 */
export function beginRepair(
  ranges: CorruptRanges,
  progress: RepairProgress | undefined,
  request: RepairRequest,
): { readonly progress: RepairProgress; readonly copies: readonly Entry[] } | undefined {
  const { entries, upTo } = request;
  if (upTo !== undefined) {
    const begin = progressForChunk(ranges.all[0], progress, { entries, upTo, rangeEnd: request.rangeEnd });
    return begin && { progress: begin, copies: entries };
  }
  const first = entries[0]?.index ?? 0;
  for (const hole of ranges.all) {
    const range = indexesOf(hole);
    const copies = entries.slice(range.first - first, range.last + 1 - first);
    if (range.first < first || copies.length !== range.last + 1 - range.first) continue;
    if (!chainsInto(hole.before, copies, hole.after)) return undefined;
    return { progress: initialProgress(hole), copies };
  }
  return undefined;
}

/** Where a chunk belongs: at the start of the first range, or after the previous chunk. */
function progressForChunk(
  range: CorruptRange | undefined,
  last: RepairProgress | undefined,
  {
    entries,
    upTo,
    rangeEnd,
  }: { readonly entries: readonly Entry[]; readonly upTo: LogEnd; readonly rangeEnd: LogEnd | undefined },
): RepairProgress | undefined {
  if (range === undefined || upTo.index > range.after.index) return undefined;
  if (rangeEnd === undefined || !continues(range.after, rangeEnd)) return undefined;
  // If the range was truncated or has grown, its repair starts again from the beginning.
  const progress = last?.range === range ? last : initialProgress(range);
  const from = entries[0]?.index === range.before.index + 1 ? initialProgress(range) : progress;
  if (!chainsInto(from.end, entries, upTo)) return undefined;
  return upTo.index === range.after.index && !continues(upTo, range.after) ? undefined : from;
}

/** A log's files, and the meta file that records each repair write so that recovery can repeat it. */
export interface RepairTarget {
  readonly files: LogFiles;
  readonly meta: MetaFile;
  /**
   * Called when a range's batch was clipped. Its records now belong elsewhere, whether or not the repair
   * succeeds.
   */
  readonly onRelocated: (range: CorruptRange, fresh: CorruptRange) => void;
}

/**
 * Writes verified copies over a corrupt range, from its start, and syncs. A new batch's header is written
 * last, once all the records that fit have arrived. That way a crash leaves no more corruption than before,
 * and chunks need no headers of their own, for which there might be no space.
 * @returns the progress; undefined if the copies do not fit into the extents.
 */
export function* repairRange(
  log: RepairTarget,
  begin: RepairProgress,
  entries: readonly Entry[],
): Task<RepairProgress | undefined> {
  let progress = begin;
  for (let next = 0; ;) {
    const extent = progress.range.extents[0];
    if (extent === undefined) return undefined;
    const count = countFitting(progress, extent, entries, next);
    const taken = entries.slice(next, next + count);
    next += count;
    const last = taken[count - 1];
    const filled = {
      ...progress,
      end: last === undefined ? progress.end : endOf(last),
      offset: progress.offset + (last === undefined ? 0 : last.pos + last.size - progress.end.pos),
    };
    const complete = next < entries.length || filled.end.index === progress.range.after.index;
    if (extent.lastIndex !== undefined && differs(filled.offset, extent.to, complete)) {
      progress = yield* clipIntactBatch(log, progress, extent);
      next -= count;
      continue;
    }
    yield* writeStep(log, progress, filled, { extent, taken, complete });
    progress = remainingAfter(filled, extent, complete);
    if (next === entries.length) return progress;
  }
}

/**
 * Whether the copies' size differs from the originals' in an intact batch, because the log was truncated
 * inside the range.
 */
function differs(offset: number, to: number, complete: boolean): boolean {
  return complete ? offset !== to : offset > to;
}

/** Clips a batch to its valid records. The rest becomes an extent without a header. */
function* clipIntactBatch(
  log: RepairTarget,
  { range }: RepairProgress,
  extent: Extent,
): Task<RepairProgress> {
  const { batch } = range;
  assert(batch !== undefined, "the batch of the corrupt range is known");
  const { files } = log;
  const segment = files.get(extent.segment);
  const point = truncationWithin(batch, extent.from, range.before, extent.to);
  yield* recordRepair(log, segment, batch.filePosition.offset, batchHeaderBytes);
  yield* clipBatch(files, segment, point);
  yield* wait<void>((done) => segment.file.sync(done));
  const fresh = newBatchFrom(range, alignUp(point.filePosition.offset));
  log.onRelocated(range, fresh);
  return initialProgress(fresh);
}

/**
 * How many entries from `next` on go into the current extent: exactly those of an intact batch, otherwise as
 * many as fit.
 */
function countFitting(
  progress: RepairProgress,
  extent: Extent,
  entries: readonly Entry[],
  next: number,
): number {
  let { offset } = progress;
  let count = 0;
  for (let entry = entries[next]; entry !== undefined; entry = entries[next + count]) {
    // A record larger than a segment has a segment of its own, which grows.
    const alone = extent.from === segmentHeaderBytes && offset === firstOffset(extent);
    // If the log was truncated inside the range, all remaining records go into its last segment.
    const next = progress.range.extents[1];
    const left = batchHeaderBytes + progress.range.after.pos - entry.pos;
    const grows = extent.open && (alone || next === undefined || (!next.open && left > next.to - next.from));
    const fits = offset + entry.size <= extent.to || grows;
    if (extent.lastIndex === undefined ? !fits : entry.index > extent.lastIndex) break;
    offset += entry.size;
    count += 1;
  }
  return count;
}

interface Step {
  readonly extent: Extent;
  readonly taken: readonly Entry[];
  /** This step completes the extent. */
  readonly complete: boolean;
}

/** Writes and syncs the records of one step, then the header if the batch is new. */
function* writeStep(log: RepairTarget, from: RepairProgress, to: RepairProgress, step: Step): Task<void> {
  const { extent, taken, complete } = step;
  const { files, meta } = log;
  const segment = files.get(extent.segment);
  const fresh = extent.lastIndex === undefined && complete && to.end.index > from.range.before.index;
  const header = fresh ? batchHeader(files, extent, to, meta.record.lastTruncation.generation) : undefined;
  const parts = recordParts(taken);
  // A segment that grows must end at a frame boundary.
  const end = complete && to.offset > segment.size ? alignUp(to.offset) : to.offset;
  if (end > to.offset) parts.push(new Uint8Array(end - to.offset));
  if (header !== undefined && from.offset === firstOffset(extent)) {
    yield* writeRecorded(log, segment, extent.from, [header, ...parts]);
  } else {
    if (parts.length > 0) yield* writeRecorded(log, segment, from.offset, parts);
    if (header !== undefined) yield* writeRecorded(log, segment, extent.from, [header]);
  }
  segment.size = Math.max(segment.size, end);
}

/**
 * Records the write in the meta file first. Otherwise the next process could not know whether it is durable:
 * after a kill before the sync, or a failed sync, the page cache still returns data that is not on disk.
 */
function* writeRecorded(
  log: RepairTarget,
  segment: Segment,
  offset: number,
  parts: readonly Uint8Array[],
): Task<void> {
  const bytes = parts.reduce((sum, part) => sum + part.length, 0);
  yield* recordRepair(log, segment, offset, bytes);
  yield* wait<void>((done) => segment.file.writeSynced(offset, parts, done));
}

/** The previously recorded write is durable by now: writes are sequential, and none follows a failed one. */
function* recordRepair({ meta }: RepairTarget, { number }: Segment, from: number, bytes: number): Task<void> {
  yield* wait<void>((done) => meta.saveRepair({ segment: number, from, to: from + bytes }, done));
}

/** The progress after a step. In an intact batch, each record counts as repaired immediately. */
function remainingAfter(filled: RepairProgress, extent: Extent, complete: boolean): RepairProgress {
  const { range, end, offset } = filled;
  const others = range.extents.slice(1);
  if (complete) return initialProgress({ ...range, before: end, extents: others, batch: undefined });
  if (extent.lastIndex === undefined) return filled;
  return initialProgress({ ...range, before: end, extents: [{ ...extent, from: offset }, ...others] });
}

/** The header of a new batch that is padded to fill its extent. */
function batchHeader(
  files: LogFiles,
  extent: Extent,
  filled: RepairProgress,
  generation: number,
): Uint8Array {
  const { before } = filled.range;
  const position = positionOf(extent.segment, extent.from);
  return encodeBatchHeader(
    {
      generation,
      previous: before,
      count: filled.end.index - before.index,
      payloadBytes: filled.end.pos - before.pos,
      paddingBytes: Math.max(extent.to, alignUp(filled.offset)) - filled.offset,
      // If the batch does not continue the preceding records, this is the only evidence that it belongs to
      // the log.
      syncedPosition: filled.range.prefixDropped === true ? position + frameAlignmentBytes : position,
    },
    files.seed,
    position,
  );
}
