import { assert } from "../base/assert.ts";
import type { Entry, LogEnd } from "../base/entry.ts";
import { decodeEntry, endOf, recordParts } from "../base/entry.ts";
import type { Task } from "../base/task.ts";
import { wait } from "../base/task.ts";
import { encodeBatchHeader } from "./batch.ts";
import { clipBatch, cutWithin } from "./cut.ts";
import type { Extent, Hole, Holes } from "./damage.ts";
import { damageOf, freshFrom } from "./damage.ts";
import { alignUp, batchHeaderBytes, frameAlignmentBytes, positionOf, segmentHeaderBytes } from "./format.ts";
import type { LogFiles } from "./log-files.ts";
import type { MetaFile } from "./meta-file.ts";
import { continues } from "./scanner.ts";
import type { Segment } from "./segment.ts";

/** A peer's copies of the records in a corrupt range. */
export interface Mending {
  readonly entries: readonly Entry[];
  /** For a chunk, its end, which the caller has verified on a chain of records through the whole range. */
  readonly upTo: LogEnd | undefined;
  /** The end of the range that the chunk was verified against. A queued truncation may change the range. */
  readonly through: LogEnd | undefined;
  /** Set as soon as a truncation is requested that makes other records belong in the range. */
  readonly stale: boolean;
}

/** The progress of a repair. Repaired records count once their extent is complete. */
export interface Filling {
  /** The rest of the range. Its first extent is being written. */
  readonly hole: Hole;
  /** The end of the copies written so far. */
  readonly end: LogEnd;
  /** File offset of the next one, in the first extent. */
  readonly offset: number;
}

function beginFilling(hole: Hole): Filling {
  return { hole, end: hole.before, offset: firstOffset(hole.extents[0]) };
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
export function beginMending(
  holes: Holes,
  filling: Filling | undefined,
  mending: Mending,
): { readonly filling: Filling; readonly copies: readonly Entry[] } | undefined {
  const { entries, upTo } = mending;
  if (upTo !== undefined) {
    const begin = fillingFor(holes.all[0], filling, { entries, upTo, through: mending.through });
    return begin && { filling: begin, copies: entries };
  }
  const first = entries[0]?.index ?? 0;
  for (const hole of holes.all) {
    const range = damageOf(hole);
    const copies = entries.slice(range.first - first, range.last + 1 - first);
    if (range.first < first || copies.length !== range.last + 1 - range.first) continue;
    if (!chainsInto(hole.before, copies, hole.after)) return undefined;
    return { filling: beginFilling(hole), copies };
  }
  return undefined;
}

/** Where a chunk belongs: at the start of the first range, or after the previous chunk. */
function fillingFor(
  hole: Hole | undefined,
  last: Filling | undefined,
  {
    entries,
    upTo,
    through,
  }: { readonly entries: readonly Entry[]; readonly upTo: LogEnd; readonly through: LogEnd | undefined },
): Filling | undefined {
  if (hole === undefined || upTo.index > hole.after.index) return undefined;
  if (through === undefined || !continues(hole.after, through)) return undefined;
  // If the range was truncated or has grown, its repair starts again from the beginning.
  const filling = last?.hole === hole ? last : beginFilling(hole);
  const from = entries[0]?.index === hole.before.index + 1 ? beginFilling(hole) : filling;
  if (!chainsInto(from.end, entries, upTo)) return undefined;
  return upTo.index === hole.after.index && !continues(upTo, hole.after) ? undefined : from;
}

/** A log's files, and the meta file that records each repair write so that recovery can repeat it. */
export interface Mended {
  readonly files: LogFiles;
  readonly meta: MetaFile;
  /**
   * Called when a range's batch was clipped. Its records now belong elsewhere, whether or not the repair
   * succeeds.
   */
  readonly relaid: (hole: Hole, fresh: Hole) => void;
}

/**
 * Writes verified copies over a corrupt range, from its start, and syncs. A new batch's header is written
 * last, once all the records that fit have arrived. That way a crash leaves no more corruption than before,
 * and chunks need no headers of their own, for which there might be no space.
 * @returns the progress; undefined if the copies do not fit into the extents.
 */
export function* fillHole(log: Mended, begin: Filling, entries: readonly Entry[]): Task<Filling | undefined> {
  let filling = begin;
  for (let next = 0; ; ) {
    const extent = filling.hole.extents[0];
    if (extent === undefined) return undefined;
    const count = fitting(filling, extent, entries, next);
    const taken = entries.slice(next, next + count);
    next += count;
    const last = taken[count - 1];
    const filled = {
      ...filling,
      end: last === undefined ? filling.end : endOf(last),
      offset: filling.offset + (last === undefined ? 0 : last.pos + last.size - filling.end.pos),
    };
    const whole = next < entries.length || filled.end.index === filling.hole.after.index;
    if (extent.lastIndex !== undefined && differs(filled.offset, extent.to, whole)) {
      filling = yield* clipped(log, filling, extent);
      next -= count;
      continue;
    }
    yield* place(log, filling, filled, { extent, taken, whole });
    filling = shrunk(filled, extent, whole);
    if (next === entries.length) return filling;
  }
}

/**
 * Whether the copies' size differs from the originals' in an intact batch, because the log was truncated
 * inside the range.
 */
function differs(offset: number, to: number, whole: boolean): boolean {
  return whole ? offset !== to : offset > to;
}

/** Clips a batch to its valid records. The rest becomes an extent without a header. */
function* clipped(log: Mended, { hole }: Filling, extent: Extent): Task<Filling> {
  const { batch } = hole;
  assert(batch !== undefined, "the batch of the corrupt range is known");
  const { files } = log;
  const segment = files.get(extent.segment);
  const point = cutWithin(batch, extent.from, hole.before, extent.to);
  yield* note(log, segment, batch.place.offset, batchHeaderBytes);
  yield* clipBatch(files, segment, point);
  yield* wait<void>((done) => segment.file.sync(done));
  const fresh = freshFrom(hole, alignUp(point.place.offset));
  log.relaid(hole, fresh);
  return beginFilling(fresh);
}

/**
 * How many entries from `next` on go into the current extent: exactly those of an intact batch, otherwise as
 * many as fit.
 */
function fitting(filling: Filling, extent: Extent, entries: readonly Entry[], next: number): number {
  let { offset } = filling;
  let count = 0;
  for (let entry = entries[next]; entry !== undefined; entry = entries[next + count]) {
    // A record larger than a segment has a segment of its own, which grows.
    const alone = extent.from === segmentHeaderBytes && offset === firstOffset(extent);
    // If the log was truncated inside the range, all remaining records go into its last segment.
    const next = filling.hole.extents[1];
    const left = batchHeaderBytes + filling.hole.after.pos - entry.pos;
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
  readonly whole: boolean;
}

/** Writes and syncs the records of one step, then the header if the batch is new. */
function* place(log: Mended, from: Filling, to: Filling, step: Step): Task<void> {
  const { extent, taken, whole } = step;
  const { files, meta } = log;
  const segment = files.get(extent.segment);
  const fresh = extent.lastIndex === undefined && whole && to.end.index > from.hole.before.index;
  const header = fresh ? batchHeader(files, extent, to, meta.record.cut.generation) : undefined;
  const parts = recordParts(taken);
  // A segment that grows must end at a frame boundary.
  const end = whole && to.offset > segment.size ? alignUp(to.offset) : to.offset;
  if (end > to.offset) parts.push(new Uint8Array(end - to.offset));
  if (header !== undefined && from.offset === firstOffset(extent)) {
    yield* writeNoted(log, segment, extent.from, [header, ...parts]);
  } else {
    if (parts.length > 0) yield* writeNoted(log, segment, from.offset, parts);
    if (header !== undefined) yield* writeNoted(log, segment, extent.from, [header]);
  }
  segment.size = Math.max(segment.size, end);
}

/**
 * Records the write in the meta file first. Otherwise the next process could not know whether it is durable:
 * after a kill before the sync, or a failed sync, the page cache still returns data that is not on disk.
 */
function* writeNoted(
  log: Mended,
  segment: Segment,
  offset: number,
  parts: readonly Uint8Array[],
): Task<void> {
  const bytes = parts.reduce((sum, part) => sum + part.length, 0);
  yield* note(log, segment, offset, bytes);
  yield* wait<void>((done) => segment.file.writeSynced(offset, parts, done));
}

/** The previously recorded write is durable by now: writes are sequential, and none follows a failed one. */
function* note({ meta }: Mended, { number }: Segment, from: number, bytes: number): Task<void> {
  yield* wait<void>((done) => meta.saveMending({ segment: number, from, to: from + bytes }, done));
}

/** The progress after a step. In an intact batch, each record counts as repaired immediately. */
function shrunk(filled: Filling, extent: Extent, whole: boolean): Filling {
  const { hole, end, offset } = filled;
  const others = hole.extents.slice(1);
  if (whole) return beginFilling({ ...hole, before: end, extents: others, batch: undefined });
  if (extent.lastIndex === undefined) return filled;
  return beginFilling({ ...hole, before: end, extents: [{ ...extent, from: offset }, ...others] });
}

/** The header of a new batch that is padded to fill its extent. */
function batchHeader(files: LogFiles, extent: Extent, filled: Filling, generation: number): Uint8Array {
  const { before } = filled.hole;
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
      syncedPosition: filled.hole.frontless === true ? position + frameAlignmentBytes : position,
    },
    files.seed,
    position,
  );
}
