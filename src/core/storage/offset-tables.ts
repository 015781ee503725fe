import type { Entry, LogEnd } from "../base/entry.ts";
import type { Task } from "../base/task.ts";
import { kibibyte } from "../base/units.ts";
import type { CorruptRanges } from "./corruption.ts";
import type { FilePosition } from "./format/format.ts";
import { OffsetTable, pageOf, type SegmentBounds } from "./format/offset-table.ts";
import type { LogFiles } from "./log-files.ts";
import { type LogView, walkFrom } from "./log-reader.ts";
import { TableFiles } from "./table-files.ts";

/**
 * The size of a rebuild's disk reads. The records of one read are verified in one turn of the event loop, and a
 * request that needs many reads of its own waits for such a turn after each.
 */
const rebuildReadBytesMax = 64 * kibibyte;

/** What the tables need from the log's writer. */
export interface TabledLog {
  readonly files: LogFiles;
  readonly corruptRanges: CorruptRanges;
  readonly end: LogEnd;
  readonly filePosition: FilePosition;
  view(): LogView;
}

/**
 * The offset tables of a log. That of the active segment is in memory, and is written when the segment is
 * sealed. Any table may be missing, for example after a restart or a repair, until `rebuild` is called.
 */
export class OffsetTables {
  private readonly log: TabledLog;
  private readonly hasSpace: () => boolean;
  private readonly sealed: TableFiles;
  private active: OffsetTable | undefined;
  /** Segments whose table could not be built or written. They are tried again after the next segment. */
  private readonly failed = new Set<number>();

  /** @param stored the segments that have a table file. */
  constructor(
    log: TabledLog,
    stored: readonly number[],
    hasSpace: () => boolean,
    diskFailed: (error: Error) => void,
  ) {
    this.log = log;
    this.hasSpace = hasSpace;
    this.sealed = new TableFiles(log.files, stored, {
      notWritten: (segment) => this.failed.add(segment),
      diskFailed,
    });
    const { segment } = log.filePosition;
    if (this.beginOf(segment)?.index === log.end.index) this.active = new OffsetTable(segment, log.end);
    // A crash, or a version without tables, may have removed segments and left their tables.
    this.sealed.discard((number) => number < log.files.start.filePosition.segment || number >= segment);
  }

  // ---- Lookup

  private beginOf(segment: number): LogEnd | undefined {
    const { start, segmentStarts } = this.log.files;
    return segment === start.filePosition.segment ? start.end : segmentStarts.get(segment);
  }

  private bounds(segment: number): SegmentBounds | undefined {
    const { files, filePosition } = this.log;
    if (segment < files.start.filePosition.segment || !files.segments.has(segment)) return undefined;
    const begin = this.beginOf(segment);
    const end = segment === filePosition.segment ? this.log.end : this.beginOf(segment + 1);
    return begin && end && { segment, begin, end };
  }

  /** The segment of an entry; undefined if corruption has hidden where that segment begins or ends. */
  boundsOf(index: number): SegmentBounds | undefined {
    let low = this.log.files.start.filePosition.segment;
    let high = this.log.filePosition.segment;
    while (low < high) {
      const middle = Math.ceil((low + high) / 2);
      let known = middle;
      while (known < high && this.beginOf(known) === undefined) known += 1;
      if ((this.beginOf(known)?.index ?? index) < index) low = known;
      else high = middle - 1;
    }
    const bounds = this.bounds(low);
    return bounds !== undefined && bounds.begin.index < index && index <= bounds.end.index
      ? bounds
      : undefined;
  }

  has(segment: number): boolean {
    return this.active?.segment === segment || this.sealed.has(segment);
  }

  /** @returns the page of an entry if it is in memory. */
  page({ segment, begin }: SegmentBounds, index: number): Uint8Array | undefined {
    const number = pageOf(begin, index);
    return this.active?.segment === segment ? this.active.pages[number] : this.sealed.page(segment, number);
  }

  /** Reads the page of an entry. @returns undefined if the table is invalid. */
  load(bounds: SegmentBounds, index: number): Task<Uint8Array | undefined> {
    return this.sealed.load(bounds, pageOf(bounds.begin, index));
  }

  // ---- Changes of the log

  /** @param offset the file offset of the first record. */
  appended(entries: readonly Entry[], offset: number): void {
    const { active } = this;
    if (active === undefined) return;
    let at = offset;
    for (const entry of entries) {
      active.add(entry, at);
      at += entry.size;
    }
  }

  /** The writer has moved on to the next segment. */
  rolled(): void {
    this.failed.clear();
    if (this.active !== undefined) this.adopt(this.active);
    this.active = new OffsetTable(this.log.filePosition.segment, this.log.end);
  }

  /** The log is about to end at `end`. */
  truncate(end: LogEnd, { segment, offset }: FilePosition): void {
    // In a corrupt range, the entries before `end` may change too.
    const isIntact = this.log.corruptRanges.all.length === 0;
    if (isIntact && this.active?.segment === segment) this.active.truncate(end, offset);
    else this.discard((number) => number >= segment);
  }

  trimmed(): void {
    const first = this.log.files.start.filePosition.segment;
    this.sealed.discard((number) => number < first);
  }

  /** The log was replaced with an empty one. */
  restarted(): void {
    this.sealed.discard(() => true);
    this.active = new OffsetTable(this.log.filePosition.segment, this.log.end);
  }

  discard(selects: (segment: number) => boolean): void {
    if (this.active !== undefined && selects(this.active.segment)) this.active = undefined;
    this.sealed.discard(selects);
  }

  idle(): Task<void> {
    return this.sealed.idle();
  }

  // ---- Rebuild

  needsRebuild(segment: number): boolean {
    if (this.has(segment) || this.failed.has(segment) || this.log.corruptRanges.all.length > 0) return false;
    return segment === this.log.filePosition.segment || this.hasSpace();
  }

  /**
   * Builds a table from the records of its segment. This is a read: only appends may run at the same time.
   * @param isCancelled is checked after each record.
   */
  *rebuild(segment: number, isCancelled: () => boolean): Task<void> {
    const begin = this.bounds(segment)?.begin;
    if (begin === undefined || !this.needsRebuild(segment)) return;
    const table = new OffsetTable(segment, begin);
    // The active segment may grow during a pass.
    for (let last = this.lastOf(segment); table.lastIndex < last; last = this.lastOf(segment)) {
      const view = this.log.view();
      const readBytesMax = Math.min(view.readBytesMax, rebuildReadBytesMax);
      yield* walkFrom({ ...view, readBytesMax }, table.lastIndex + 1, (entry, _, { batch, offset }) => {
        if (entry.index === table.lastIndex + 1 && batch.filePosition.segment === segment)
          table.add(entry, offset);
        return entry.index < last && !isCancelled();
      });
      if (isCancelled()) return;
      if (table.lastIndex < last) break;
    }
    if (!this.adopt(table)) this.failed.add(segment);
  }

  private lastOf(segment: number): number {
    return this.bounds(segment)?.end.index ?? -1;
  }

  /** @returns false unless the table ends as its segment does. */
  private adopt(table: OffsetTable): boolean {
    const bounds = this.bounds(table.segment);
    if (bounds?.end.index !== table.lastIndex || bounds.end.chainCrc !== table.lastCrc) return false;
    if (table.segment === this.log.filePosition.segment) this.active = table;
    else if (table.pages.length > 0 && this.hasSpace()) this.sealed.save(table, bounds);
    return true;
  }
}
