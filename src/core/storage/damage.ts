import { assert } from "../base/assert.ts";
import type { LogEnd } from "../base/entry.ts";
import { emptyLogEnd } from "../base/entry.ts";
import type { BatchHeader } from "./batch.ts";
import { batchBytes } from "./batch.ts";
import type { Place } from "./format.ts";
import { alignUp, batchHeaderBytes, frameAlignmentBytes, segmentHeaderBytes } from "./format.ts";
import type { LogFiles } from "./log-files.ts";
import type { Anchor } from "./scanner.ts";

/** An inclusive range of indexes whose records are unreadable. */
export interface Damage {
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
export interface HoleEnds {
  readonly before: LogEnd;
  readonly after: LogEnd;
}

/** A run of corrupt records between two points at which the checksum chain is known. */
export interface Hole extends HoleEnds {
  /** In order. */
  readonly extents: readonly Extent[];
  /** The batch in which the corruption starts, if its header is intact. */
  readonly batch: PlacedBatch | undefined;
  /**
   * Obsolete records were dropped from the front of this range, so the copies will not continue the preceding
   * records.
   */
  readonly frontless?: true;
}

/** A batch header and its file position. */
export interface PlacedBatch {
  readonly place: Place;
  readonly header: BatchHeader;
}

export function damageOf(hole: Hole): Damage {
  return { first: hole.before.index + 1, last: hole.after.index };
}

/** The extents from where a batch header was expected to the next valid one. */
export function framesBetween(files: LogFiles, from: Place, to: Place): Extent[] {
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
export interface Flaw extends PlacedBatch {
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
export function holeOfFlaw(files: LogFiles, flaw: Flaw, anchor: Anchor): Hole {
  const { segment } = flaw.place;
  const { header, payloadEnd } = flaw;
  const behind = { segment, offset: flaw.place.offset + batchBytes(header) };
  const lastIndex = Math.min(header.previous.index + header.count, anchor.previous.index);
  const within = { segment, from: flaw.offset, to: payloadEnd, lastIndex, open: false };
  return {
    before: flaw.before,
    after: anchor.previous,
    extents: [within, ...framesBetween(files, behind, anchor.place)],
    batch: { place: flaw.place, header },
  };
}

/** The range for a single record with a bad body. */
export function holeOfBody(flaw: Flaw, next: { readonly offset: number; readonly end: LogEnd }): Hole {
  const { segment } = flaw.place;
  const extent = { segment, from: flaw.offset, to: next.offset, lastIndex: next.end.index, open: false };
  const batch = { place: flaw.place, header: flaw.header };
  return { before: flaw.before, after: next.end, extents: [extent], batch };
}

/** The corrupt ranges of one log, ascending and disjoint. */
export class Holes {
  private list: Hole[] = [];
  /** Records up to here are no longer needed. */
  needless: LogEnd = emptyLogEnd;

  get ranges(): Damage[] {
    return this.list.map(damageOf);
  }

  get all(): readonly Hole[] {
    return this.list;
  }

  /** @returns the range that contains `index`. */
  at(index: number): Hole | undefined {
    return this.list.find((hole) => hole.before.index < index && index <= hole.after.index);
  }

  /** @returns the first index of the range that contains `index`, or `index` itself if none does. */
  frontOf(index: number): number {
    const hole = this.at(index);
    return hole === undefined ? index : hole.before.index + 1;
  }

  /** @returns the range that starts immediately after `end`. */
  behind(end: LogEnd): Hole | undefined {
    return this.list.find((hole) => hole.before.index === end.index);
  }

  /**
   * Adds a range, replacing those that it contains and merging those that it overlaps. @returns whether
   * anything changed.
   */
  add(met: Hole): boolean {
    const hole = this.needed(met);
    if (hole === undefined || this.list.some((known) => covers(known, hole))) return false;
    let whole = hole;
    const apart: Hole[] = [];
    for (const known of this.list) {
      if (known.after.index <= whole.before.index || whole.after.index <= known.before.index)
        apart.push(known);
      else if (!covers(whole, known)) whole = joined(known, whole);
    }
    this.list = [...apart, whole].sort((a, b) => a.before.index - b.before.index);
    return true;
  }

  /**
   * Ignores corruption up to `end`, including any found later. A range that spans `end` is clipped to start
   * there.
   */
  forget(end: LogEnd): void {
    if (end.index > this.needless.index) this.needless = end;
    this.list = this.list.flatMap((hole) => this.needed(hole) ?? []);
  }

  /** @returns the part of the range that is still needed. */
  private needed(hole: Hole): Hole | undefined {
    const { needless } = this;
    if (hole.before.index >= needless.index) return hole;
    return hole.after.index <= needless.index ? undefined : frontless(hole, needless);
  }

  clear(): void {
    this.list = [];
  }

  remove(hole: Hole): void {
    this.list = this.list.filter((known) => known !== hole);
  }

  /** Part or all of a range was repaired. */
  replace(hole: Hole, left: Hole): void {
    const some = left.after.index > left.before.index ? [left] : [];
    this.list = this.list.flatMap((known) => (known === hole ? some : [known]));
  }

  /**
   * The log was truncated before `from` and now ends at `place`. Drops the corruption from there on. A range
   * can span that point if records that were unreadable before could be read for the truncation.
   */
  cut(from: number, end: LogEnd, place: Place): void {
    this.list = this.list.flatMap((hole) => {
      if (hole.before.index + 1 >= from) return [];
      return hole.after.index < from ? [hole] : [clippedHole(hole, end, place)];
    });
  }
}

/**
 * Merges two overlapping ranges, which transient read errors can produce. Otherwise the repair of the second,
 * which writes to the records' old positions, would overwrite the repair of the first. Neither contains the
 * other, so the later one does not end inside a batch.
 */
function joined(a: Hole, b: Hole): Hole {
  const [early, late] = a.before.index < b.before.index ? [a, b] : [b, a];
  const [head] = early.extents;
  const within = head?.lastIndex === undefined ? [] : [head];
  const fresh: Extent[] = [];
  for (const extent of [...early.extents.slice(within.length), ...late.extents]) {
    const { segment, from, open } = extent;
    // Both ranges may start in the same batch.
    if (within.some((good) => good.segment === segment && from < good.to)) continue;
    const to = alignUp(extent.to);
    const known = fresh[fresh.length - 1];
    if (known?.segment !== segment) fresh.push({ segment, from, to, lastIndex: undefined, open });
    else fresh[fresh.length - 1] = { ...known, to: Math.max(known.to, to), open: known.open || open };
  }
  return { before: early.before, after: late.after, extents: [...within, ...fresh], batch: early.batch };
}

function clippedHole(hole: Hole, end: LogEnd, place: Place): Hole {
  const left = hole.extents.filter(
    ({ segment, from }) => segment < place.segment || (segment === place.segment && from < place.offset),
  );
  const extents = left.map((extent) => {
    const lastIndex = extent.lastIndex && Math.min(extent.lastIndex, end.index);
    if (extent.segment !== place.segment) return { ...extent, lastIndex };
    return { ...extent, lastIndex, to: Math.min(extent.to, place.offset), open: false };
  });
  return { ...hole, after: end, extents };
}

/**
 * Truncates inside a corrupt range. The part up to `end`, which the caller knows, remains corrupt. In an
 * intact batch the file position follows from the record sizes. Otherwise the corrupt extents are kept, and
 * the log resumes after them.
 */
export function cutHole(
  hole: Hole,
  end: LogEnd,
): { readonly left: Hole; readonly place: Place; readonly batch: PlacedBatch | undefined } {
  const { first, last } = endsOf(hole);
  const offset = first.from + end.pos - hole.before.pos;
  if (first.lastIndex !== undefined && offset <= first.to) {
    const extents = [{ ...first, to: offset, lastIndex: end.index }];
    const place = { segment: first.segment, offset };
    return { left: { ...hole, after: end, extents }, place, batch: hole.batch };
  }
  return {
    left: { ...hole, after: end },
    place: { segment: last.segment, offset: last.to },
    batch: undefined,
  };
}

/**
 * Drops the range's records up to `end`, which lies inside it. The remaining records of an intact batch keep
 * their positions.
 */
function frontless(hole: Hole, end: LogEnd): Hole {
  const [first, ...others] = hole.extents;
  const left = { ...hole, before: end, frontless: true } as const;
  if (first?.lastIndex === undefined) return left;
  if (first.lastIndex <= end.index) return { ...left, extents: others, batch: undefined };
  const from = first.from + end.pos - hole.before.pos;
  return { ...left, extents: [{ ...first, from }, ...others] };
}

/** The file position at which a range starts. */
export function frontOf(hole: Hole): Place {
  const { segment, from: offset } = endsOf(hole).first;
  return { segment, offset };
}

function endsOf({ extents }: Hole): { readonly first: Extent; readonly last: Extent } {
  const first = extents[0];
  const last = extents[extents.length - 1];
  assert(first !== undefined && last !== undefined, "a corrupt range has at least one extent");
  return { first, last };
}

/**
 * Whether a truncated range may be too small for its repair: different, possibly larger records now belong
 * there. One batch with all of them must fit, however they are divided.
 */
export function isTight(hole: Hole): boolean {
  // The corruption is in the state (a snapshot), not in records.
  if (hole.extents.length === 0) return false;
  const { first, last } = endsOf(hole);
  const bytes = hole.after.pos - hole.before.pos;
  const kept = first.lastIndex === undefined ? 0 : first.to - first.from;
  if (last.open || (first === last && kept === bytes)) return false;
  if (first.segment !== last.segment) return true;
  const needed = batchHeaderBytes + bytes;
  const room = alignUp(last.to) - alignUp(first.from);
  if (kept === 0) return needed > room;
  // Either the intact batch keeps its records, if they are the right ones, and the space after it must hold
  // the rest; or it is clipped after any record, and a new batch starts at the next aligned offset.
  const behind = first === last ? 0 : alignUp(last.to) - last.from;
  return needed - kept > behind || needed + frameAlignmentBytes > room;
}

/** Extends a range at the end of the log to the end of its segment. */
export function withRest(files: LogFiles, hole: Hole): Hole {
  const { last } = endsOf(hole);
  const fresh = last.lastIndex === undefined;
  const from = { segment: last.segment, offset: fresh ? last.from : alignUp(last.to) };
  const rest = framesBetween(files, from, { segment: last.segment + 1, offset: segmentHeaderBytes });
  return { ...hole, extents: [...(fresh ? hole.extents.slice(0, -1) : hole.extents), ...rest] };
}

/**
 * Different records belong where those of an intact batch were. A new batch replaces them and the corrupt
 * extent after them. The intact batch must first be clipped at the start of the first extent.
 */
export function freshFrom(hole: Hole, offset: number): Hole {
  const [, next, ...others] = hole.extents;
  const within = endsOf(hole).first;
  const joined = next?.segment === within.segment ? next : undefined;
  const to = joined?.to ?? alignUp(within.to);
  const first = {
    segment: within.segment,
    from: offset,
    to,
    lastIndex: undefined,
    open: joined?.open ?? false,
  };
  const behind = next === undefined || joined !== undefined ? others : [next, ...others];
  return { ...hole, extents: [first, ...behind], batch: undefined };
}

function covers(outer: Hole, inner: Hole): boolean {
  return outer.before.index <= inner.before.index && outer.after.index >= inner.after.index;
}
