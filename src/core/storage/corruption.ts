import { assert } from "../base/assert.ts";
import { emptyLogEnd, type LogEnd } from "../base/entry.ts";
import { type EntryRange, union } from "./entry-range.ts";
import { type BatchHeader, batchBytes } from "./format/batch.ts";
import {
  alignUp,
  batchHeaderBytes,
  type FilePosition,
  frameAlignmentBytes,
  segmentHeaderBytes,
} from "./format/format.ts";
import type { LogFiles } from "./log-files.ts";
import type { Anchor } from "./scanner.ts";

/** An inclusive range of indexes whose records are unreadable. */
export interface CorruptIndexes {
  readonly first: number;
  readonly last: number;
}

/** A file range that held corrupt records, and into which the repaired copies are written. */
export interface Extent {
  readonly segment: number;
  readonly from: number;
  readonly to: number;
  /**
   * If the batch header is intact, the index of the last record in this extent: records are rewritten in
   * place, byte for byte. Undefined if headers were lost: a new batch is then written, padded to fill the
   * extent.
   */
  readonly lastIndex: number | undefined;
  /** The extent reaches the end of its segment, which may grow. */
  readonly open: boolean;
}

/** The known log ends immediately before and after the corrupt records. */
export interface CorruptRangeEnds {
  readonly before: LogEnd;
  readonly after: LogEnd;
  /** The records were trimmed and no intact snapshot covers them, so only a peer's snapshot can repair this. */
  readonly stateLost?: true;
}

/** A run of corrupt records between two points at which the checksum chain is known. */
export interface CorruptRange extends CorruptRangeEnds {
  /** In order. */
  readonly extents: readonly Extent[];
  /** The batch in which the corruption starts, if its header is intact. */
  readonly batch: LocatedBatch | undefined;
  /**
   * Obsolete records were dropped from the front of this range, so the copies will not continue the preceding
   * records.
   */
  readonly prefixDropped?: true;
}

/** A batch header and its file position. */
export interface LocatedBatch {
  readonly filePosition: FilePosition;
  readonly header: BatchHeader;
}

/**
 * Whether a log may have uncommitted entries before this range, although nothing shows that it conflicts with the
 * committed entry `end`. Equal terms at either end of the range would prove that one leader wrote both logs.
 *
 *     this log   ... 4:t1 [ 5:?  6:?  7:? ] 8:t5      4 may or may not be the committed entry
 *     committed  ... 4:?    5:?  6:t3
 *
 * @param commitIndex the log is known to be committed up to here.
 */
export function mayHideConflict(
  { before, after }: CorruptRangeEnds,
  end: LogEnd,
  commitIndex: number,
): boolean {
  const isWithin = before.index < end.index && end.index < after.index;
  return isWithin && before.term < end.term && end.term < after.term && before.index > commitIndex;
}

export function indexesOf(range: CorruptRange): CorruptIndexes {
  return { first: range.before.index + 1, last: range.after.index };
}

/** The extents from where a batch header was expected to the next valid one. */
export function framesBetween(files: LogFiles, from: FilePosition, to: FilePosition): Extent[] {
  const extents: Extent[] = [];
  for (let segment = from.segment; segment <= to.segment; segment++) {
    const begin = segment === from.segment ? from.offset : segmentHeaderBytes;
    const size = files.segments.get(segment)?.size ?? files.segmentBytes;
    const end = segment === to.segment ? to.offset : Math.max(size, files.segmentBytes);
    const open = segment !== to.segment;
    if (end > begin) extents.push({ segment, from: begin, to: end, lastIndex: undefined, open });
  }
  return extents;
}

/** A bad record in a batch whose header is intact. */
export interface BadRecord extends LocatedBatch {
  /** File offset of the bad record. */
  readonly offset: number;
  /**
   * Where the batch's records end. This is earlier than the header says if the last truncation split the
   * batch.
   */
  readonly payloadEnd: number;
  readonly before: LogEnd;
}

/**
 * The range for a bad record when the rest of its batch is lost too. `anchor` is the first one after the
 * batch.
 */
export function rangeOfBadRecord(files: LogFiles, badRecord: BadRecord, anchor: Anchor): CorruptRange {
  const { segment } = badRecord.filePosition;
  const { header, payloadEnd } = badRecord;
  const following = { segment, offset: badRecord.filePosition.offset + batchBytes(header) };
  const lastIndex = Math.min(header.previous.index + header.count, anchor.previous.index);
  const within = { segment, from: badRecord.offset, to: payloadEnd, lastIndex, open: false };
  return {
    before: badRecord.before,
    after: anchor.previous,
    extents: [within, ...framesBetween(files, following, anchor.filePosition)],
    batch: { filePosition: badRecord.filePosition, header },
  };
}

/** The range for a single record with a bad body. */
export function rangeOfBadBody(
  badRecord: BadRecord,
  next: { readonly offset: number; readonly end: LogEnd },
): CorruptRange {
  const { segment } = badRecord.filePosition;
  const extent = { segment, from: badRecord.offset, to: next.offset, lastIndex: next.end.index, open: false };
  const batch = { filePosition: badRecord.filePosition, header: badRecord.header };
  return { before: badRecord.before, after: next.end, extents: [extent], batch };
}

/** The corrupt ranges of one log, ascending and disjoint. */
export class CorruptRanges {
  private list: CorruptRange[] = [];
  /** Records up to here are not needed to recover the state, or by Raft. */
  obsoleteUpTo: LogEnd = emptyLogEnd;
  /** The corrupt records up to `obsoleteUpTo`. They are not repaired in place, but may still be retained. */
  ignored: readonly EntryRange[] = [];

  get ranges(): CorruptIndexes[] {
    return this.list.map(indexesOf);
  }

  get all(): readonly CorruptRange[] {
    return this.list;
  }

  /** @returns the range that contains `index`. */
  at(index: number): CorruptRange | undefined {
    return this.list.find((range) => range.before.index < index && index <= range.after.index);
  }

  /** @returns the first index of the range that contains `index`, or `index` itself if none does. */
  startOf(index: number): number {
    const range = this.at(index);
    return range === undefined ? index : range.before.index + 1;
  }

  /** @returns the range that starts immediately after `end`. */
  following(end: LogEnd): CorruptRange | undefined {
    return this.list.find((range) => range.before.index === end.index);
  }

  /**
   * Adds a range, replacing those that it contains and merging those that it overlaps. @returns whether
   * anything changed.
   */
  add(found: CorruptRange): boolean {
    const range = this.needed(found);
    if (range === undefined || this.list.some((known) => covers(known, range))) return false;
    let merged = range;
    const disjoint: CorruptRange[] = [];
    for (const known of this.list) {
      if (known.after.index <= merged.before.index || merged.after.index <= known.before.index)
        disjoint.push(known);
      else if (!covers(merged, known)) merged = merge(known, merged);
      // A read that began before the next append does not see the space that is reserved after the known range.
      else if (merged.after.index === known.after.index) merged = merge(known, merged);
    }
    this.list = [...disjoint, merged].sort((a, b) => a.before.index - b.before.index);
    return true;
  }

  /**
   * Ignores corruption up to `end`, including any found later. A range that spans `end` is clipped to start
   * there.
   */
  forget(end: LogEnd): void {
    if (end.index > this.obsoleteUpTo.index) this.obsoleteUpTo = end;
    this.list = this.list.flatMap((range) => this.needed(range) ?? []);
  }

  /** The records up to `end` were removed. */
  trim(end: LogEnd): void {
    this.forget(end);
    this.ignored = this.ignored.filter(({ after }) => after.index > end.index);
  }

  /** Records the obsolete part of a range as ignored. @returns the rest. */
  private needed(range: CorruptRange): CorruptRange | undefined {
    const { obsoleteUpTo } = this;
    if (range.before.index >= obsoleteUpTo.index) return range;
    const after = range.after.index < obsoleteUpTo.index ? range.after : obsoleteUpTo;
    this.ignored = union([...this.ignored, { before: range.before, after }]);
    return range.after.index <= obsoleteUpTo.index ? undefined : prefixDropped(range, obsoleteUpTo);
  }

  clear(): void {
    this.list = [];
    this.ignored = [];
  }

  remove(range: CorruptRange): void {
    this.list = this.list.filter((known) => known !== range);
  }

  /** Part or all of a range was repaired. */
  replace(range: CorruptRange, remaining: CorruptRange): void {
    const some = remaining.after.index > remaining.before.index ? [remaining] : [];
    this.list = this.list.flatMap((known) => (known === range ? some : [known]));
  }

  /**
   * The log was truncated before `from` and now ends at `place`. Drops the corruption from there on. A range
   * can span that point if records that were unreadable before could be read for the truncation.
   */
  truncate(from: number, end: LogEnd, filePosition: FilePosition): void {
    this.list = this.list.flatMap((range) => {
      if (range.before.index + 1 >= from) return [];
      return range.after.index < from ? [range] : [clipRange(range, end, filePosition)];
    });
  }
}

/**
 * Merges two overlapping ranges, which transient read errors can produce. Otherwise the repair of the second,
 * which writes to the records' old positions, would overwrite the repair of the first. The later one does
 * not end before the earlier one, so it does not end inside a batch.
 */
function merge(a: CorruptRange, b: CorruptRange): CorruptRange {
  const [early, late] = a.before.index < b.before.index ? [a, b] : [b, a];
  const [head] = early.extents;
  const within = head?.lastIndex === undefined ? [] : [head];
  const fresh = new Map<number, Extent>();
  for (const extent of [...early.extents.slice(within.length), ...late.extents]) {
    const { segment, from, open } = extent;
    // Both ranges may start in the same batch.
    if (within.some((good) => good.segment === segment && from < good.to)) continue;
    const to = alignUp(extent.to);
    const known = fresh.get(segment) ?? { segment, from, to, lastIndex: undefined, open };
    fresh.set(segment, { ...known, to: Math.max(known.to, to), open: known.open || open });
  }
  return { ...early, after: late.after, extents: [...within, ...fresh.values()] };
}

function clipRange(range: CorruptRange, end: LogEnd, filePosition: FilePosition): CorruptRange {
  const remaining = range.extents.filter(
    ({ segment, from }) =>
      segment < filePosition.segment || (segment === filePosition.segment && from < filePosition.offset),
  );
  const extents = remaining.map((extent) => {
    const lastIndex = extent.lastIndex && Math.min(extent.lastIndex, end.index);
    if (extent.segment !== filePosition.segment) return { ...extent, lastIndex };
    return { ...extent, lastIndex, to: Math.min(extent.to, filePosition.offset), open: false };
  });
  return { ...range, after: end, extents };
}

/**
 * Truncates inside a corrupt range. The part up to `end`, which the caller knows, remains corrupt. In an
 * intact batch the file position follows from the record sizes. Otherwise the corrupt extents are kept, and
 * the log resumes after them.
 */
export function truncateRange(
  range: CorruptRange,
  end: LogEnd,
): {
  readonly remaining: CorruptRange;
  readonly filePosition: FilePosition;
  readonly batch: LocatedBatch | undefined;
} {
  const { first, last } = endsOf(range);
  const offset = first.from + end.pos - range.before.pos;
  if (first.lastIndex !== undefined && offset <= first.to) {
    const extents = [{ ...first, to: offset, lastIndex: end.index }];
    const filePosition = { segment: first.segment, offset };
    return { remaining: { ...range, after: end, extents }, filePosition, batch: range.batch };
  }
  return {
    remaining: { ...range, after: end },
    filePosition: { segment: last.segment, offset: last.to },
    batch: undefined,
  };
}

/**
 * Drops the range's records up to `end`, which lies inside it. The remaining records of an intact batch keep
 * their positions.
 */
function prefixDropped(range: CorruptRange, end: LogEnd): CorruptRange {
  const [first, ...others] = range.extents;
  const remaining = { ...range, before: end, prefixDropped: true } as const;
  if (first?.lastIndex === undefined) return remaining;
  if (first.lastIndex <= end.index) return { ...remaining, extents: others, batch: undefined };
  const from = first.from + end.pos - range.before.pos;
  return { ...remaining, extents: [{ ...first, from }, ...others] };
}

/** The file position at which a range starts. */
export function startOf(range: CorruptRange): FilePosition {
  const { segment, from: offset } = endsOf(range).first;
  return { segment, offset };
}

function endsOf({ extents }: CorruptRange): { readonly first: Extent; readonly last: Extent } {
  const first = extents[0];
  const last = extents[extents.length - 1];
  assert(first !== undefined && last !== undefined, "a corrupt range has at least one extent");
  return { first, last };
}

/**
 * Whether a truncated range may be too small for its repair: different, possibly larger records now belong
 * there. One batch with all of them must fit, however they are divided.
 */
export function mayNotFit(range: CorruptRange): boolean {
  // The corruption is in the state (a snapshot), not in records.
  if (range.extents.length === 0) return false;
  const { first, last } = endsOf(range);
  const bytes = range.after.pos - range.before.pos;
  const kept = first.lastIndex === undefined ? 0 : first.to - first.from;
  if (last.open || (first === last && kept === bytes)) return false;
  if (first.segment !== last.segment) return true;
  const needed = batchHeaderBytes + bytes;
  const available = alignUp(last.to) - alignUp(first.from);
  if (kept === 0) return needed > available;
  // Either the intact batch keeps its records, if they are the right ones, and the space after it must hold
  // the rest; or it is clipped after any record, and a new batch starts at the next aligned offset.
  const following = first === last ? 0 : alignUp(last.to) - last.from;
  return needed - kept > following || needed + frameAlignmentBytes > available;
}

/** Extends a range at the end of the log to the end of its segment. */
export function extendToSegmentEnd(files: LogFiles, range: CorruptRange): CorruptRange {
  const { last } = endsOf(range);
  const fresh = last.lastIndex === undefined;
  const from = { segment: last.segment, offset: fresh ? last.from : alignUp(last.to) };
  const rest = framesBetween(files, from, { segment: last.segment + 1, offset: segmentHeaderBytes });
  return { ...range, extents: [...(fresh ? range.extents.slice(0, -1) : range.extents), ...rest] };
}

/**
 * Different records belong where those of an intact batch were. A new batch replaces them and the corrupt
 * extent after them. The intact batch must first be clipped at the start of the first extent.
 */
export function newBatchFrom(range: CorruptRange, offset: number): CorruptRange {
  const [, next, ...others] = range.extents;
  const within = endsOf(range).first;
  const merge = next?.segment === within.segment ? next : undefined;
  const to = merge?.to ?? alignUp(within.to);
  const first = {
    segment: within.segment,
    from: offset,
    to,
    lastIndex: undefined,
    open: merge?.open ?? false,
  };
  const following = next === undefined || merge !== undefined ? others : [next, ...others];
  return { ...range, extents: [first, ...following], batch: undefined };
}

function covers(outer: CorruptRange, inner: CorruptRange): boolean {
  return outer.before.index <= inner.before.index && outer.after.index >= inner.after.index;
}
