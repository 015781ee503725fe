import { type Entry, endOf, type LogEnd } from "../base/entry.ts";
import { LogError } from "../base/errors.ts";
import type { Task } from "../base/task.ts";
import { kibibyte } from "../base/units.ts";
import { type CorruptRange, indexesOf, type LocatedBatch } from "./corruption.ts";
import { type FilePosition, positionOf, segmentHeaderBytes } from "./format/format.ts";
import type { Truncation } from "./format/meta.ts";
import type { LogFiles } from "./log-files.ts";
import { type LogVisitor, LogWalk } from "./log-walk.ts";
import { type Anchor, Scanner } from "./scanner.ts";
import type { SparseIndex } from "./sparse-index.ts";

/** The size of the disk reads for a single entry, which usually lies within one index interval. */
const singleReadBytesMax = 64 * kibibyte;

/** A point-in-time view of the log, for one read. */
export interface LogView {
  readonly files: LogFiles;
  readonly index: SparseIndex;
  readonly truncation: Truncation;
  /** The end of the synced records. */
  readonly limit: Anchor;
  /** Records up to here are no longer needed. */
  readonly obsoleteUpTo: LogEnd;
  readonly readBytesMax: number;
  /** Called when the read finds corruption. */
  readonly onCorruption: (range: CorruptRange) => void;
}

export interface ReadResult {
  readonly before: LogEnd;
  readonly entries: readonly Entry[];
}

/** The limits of a read. It returns at least one entry if any exists. */
export interface ReadLimit {
  /** The last index to read. */
  readonly last: number;
  readonly bytesMax: number;
  /** Walk the log on disk, to check every header too. Offset tables and cached bytes are not used. */
  readonly scrub?: true;
}

/** A record's location: its batch, its offset, and the log end before it. */
export interface Located {
  readonly batch: LocatedBatch;
  readonly offset: number;
  readonly before: LogEnd;
}

/**
 * Finds the batch at which to start reading for `index`. If an indexed batch is corrupt, falls back to an
 * earlier one.
 */
function* startFor(view: LogView, index: number): Task<{ filePosition: FilePosition; end: LogEnd }> {
  const scanner = new Scanner(view.files, view.truncation, segmentHeaderBytes, view.files.lastNumber);
  const visited = view.index.findVisited(index);
  for (let back = visited === undefined ? 0 : -1; ; back++) {
    const filePosition = back < 0 ? visited : view.index.find(index, back);
    if (filePosition === undefined) return view.files.start;
    const header = yield* scanner.batchAt(filePosition);
    if (header !== undefined && header.previous.index < index) return { filePosition, end: header.previous };
  }
}

/**
 * Walks the synced log from `index` until `take` returns false or a record is unreadable.
 * @param take receives each record and the log end before it. The first records may precede `index`.
 * @returns where the walk ended, and the corruption that ended it, if any.
 */
export function* walkFrom(
  view: LogView,
  index: number,
  take: (
    entry: Entry,
    before: LogEnd,
    filePosition: { readonly batch: LocatedBatch; readonly offset: number },
  ) => boolean,
): Task<{ readonly end: LogEnd; readonly corruption: CorruptRange | undefined }> {
  const start = yield* startFor(view, index);
  let { end } = start;
  let corruption: CorruptRange | undefined;
  let lastBatch: LocatedBatch | undefined;
  const visitor: LogVisitor = {
    resumed: (anchor) => {
      end = anchor.previous;
    },
    entry: (entry, offset, batch) => {
      const before = end;
      end = endOf(entry);
      lastBatch = batch;
      return take(entry, before, { batch, offset });
    },
    corruption: (range) => {
      view.onCorruption(range);
      end = range.after;
      if (range.after.index < index) return true;
      corruption ??= range;
      return false;
    },
  };
  const synced = { upTo: view.limit, isEnd: true, obsoleteUpTo: view.obsoleteUpTo };
  yield* new LogWalk(view.files, view.truncation, view.readBytesMax, start, visitor, synced).run();
  if (lastBatch !== undefined && corruption === undefined) {
    const { header, filePosition } = lastBatch;
    const position = positionOf(filePosition.segment, filePosition.offset);
    view.index.visit({ firstIndex: header.previous.index + 1, position });
  }
  return { end, corruption };
}

/**
 * Reads and verifies entries from `first` on, up to the limit.
 * @throws LogError damaged if the record at `first` is unreadable.
 */
export function* readEntries(view: LogView, first: number, limit: ReadLimit): Task<ReadResult> {
  const last = Math.min(limit.last, view.limit.previous.index);
  const entries: Entry[] = [];
  let front: LogEnd | undefined;
  let bytes = 0;
  const readBytesMax = last === first ? Math.min(view.readBytesMax, singleReadBytesMax) : view.readBytesMax;
  const { end, corruption } = yield* walkFrom({ ...view, readBytesMax }, first, (entry, before) => {
    if (entry.index < first) return bytes < limit.bytesMax && entry.index < last;
    if (entries.length > 0 && bytes + entry.size > limit.bytesMax) return false;
    front ??= before;
    entries.push(entry);
    bytes += entry.size;
    return bytes < limit.bytesMax && entry.index < last;
  });
  if (corruption !== undefined && entries.length === 0) {
    const range = indexesOf(corruption);
    throw new LogError("damaged", `records ${range.first} to ${range.last} cannot be read`);
  }
  return { before: front ?? end, entries };
}

/**
 * Finds the record at `index`, which must be in the log, or the position of the corrupt range that starts
 * with it.
 * @returns undefined if the record is inside a corrupt range that starts earlier.
 */
export function* locate(view: LogView, index: number): Task<Located | FilePosition | undefined> {
  let located: Located | undefined;
  const { corruption } = yield* walkFrom(view, index, (entry, before, filePosition) => {
    if (entry.index === index) located = { ...filePosition, before };
    return located === undefined;
  });
  if (located !== undefined) return located;
  const extent = corruption?.extents[0];
  if (corruption === undefined || corruption.before.index + 1 !== index || extent === undefined)
    return undefined;
  return { segment: extent.segment, offset: extent.from };
}
