import { getU32, getU64, viewOf } from "../base/bytes.ts";
import {
  decodeEntry,
  type Entry,
  endOf,
  type LogEnd,
  type RecordError,
  recordBytesMax,
  recordHeaderBytes,
} from "../base/entry.ts";
import type { Task } from "../base/task.ts";
import { areSharedZeros } from "../io/shared-zeros.ts";
import { type BatchHeader, batchMagic, decodeBatchHeader } from "./format/batch.ts";
import {
  alignUp,
  batchHeaderBytes,
  type FilePosition,
  frameAlignmentBytes,
  positionOf,
  segmentHeaderBytes,
} from "./format/format.ts";
import type { Truncation } from "./format/meta.ts";
import { decodeSegmentHeader, type Segment, type SegmentStart } from "./format/segment.ts";
import type { LogFiles } from "./log-files.ts";
import { Window } from "./window.ts";

/** A position at which reading can resume: a batch header, or the start of a segment that has a header. */
export interface Anchor {
  readonly filePosition: FilePosition;
  readonly previous: LogEnd;
  readonly syncedPosition: number;
}

/** The result of walking through a batch's records. */
export interface WalkResult {
  /** The file offset after the last valid record. */
  readonly offset: number;
  readonly end: LogEnd;
  /** Why the next record is invalid; undefined if the walk finished. */
  readonly error: RecordError | undefined;
  /** If only the body is bad, the offset of the next record and the log end that it chains from. */
  readonly next: { readonly offset: number; readonly end: LogEnd } | undefined;
}

/** What a search to the end of the files found after the log's end. */
export interface Leftovers {
  /** For each searched segment with non-zero bytes, the offset after the last one. */
  readonly dirty: Map<number, number>;
  /** It found a header from before the last truncation, which therefore did not complete. */
  stale: boolean;
}

/** Whether `next` begins exactly at `end`. */
export function continues(end: LogEnd, next: LogEnd): boolean {
  return (
    next.index === end.index &&
    next.chainCrc === end.chainCrc &&
    next.pos === end.pos &&
    next.term === end.term
  );
}

/** Whether a log that ended at `end` could go on, possibly much later, at `next`. */
export function follows(end: LogEnd, next: LogEnd): boolean {
  if (next.index === end.index) return continues(end, next);
  const least = (next.index - end.index) * recordHeaderBytes;
  return next.index > end.index && next.term >= end.term && next.pos - end.pos >= least;
}

/** @returns the offset after the last non-zero byte in [from, to); `from` if all are zero. */
export function endOfData(bytes: Uint8Array, from: number, to: number): number {
  if (areSharedZeros(bytes)) return Math.min(from, to);
  // Preallocated space is a long run of zeros, so compare aligned 32-bit words.
  const shift = (4 - (bytes.byteOffset % 4)) % 4;
  const count = Math.floor((bytes.length - shift) / 4);
  const words = count > 0 ? new Int32Array(bytes.buffer, bytes.byteOffset + shift, count) : noWords;
  const first = Math.ceil(Math.max(0, from - shift) / 4);
  let at = to;
  while (at > from && bytes[at - 1] === 0) {
    at -= 1;
    let word = (at - shift) / 4;
    if (!Number.isInteger(word)) continue;
    while (word > first && words[word - 1] === 0) word -= 1;
    at = Math.max(from, Math.min(at, word * 4 + shift));
  }
  return at;
}
const noWords = new Int32Array(0);

/** The position after the record at `at`, whose header is valid. */
function afterRecord(
  bytes: Uint8Array,
  at: number,
  { offset, end }: { readonly offset: number; readonly end: LogEnd },
): { readonly offset: number; readonly end: LogEnd } {
  const size = getU32(bytes, at + 4);
  const term = getU64(bytes, at + 16);
  const chainCrc = getU32(bytes, at + 36);
  return { offset: offset + size, end: { index: end.index + 1, term, chainCrc, pos: end.pos + size } };
}

/** Reads headers and records from the segments in order. Calls must not overlap. */
export class Scanner {
  private readonly files: LogFiles;
  private readonly window: Window;
  private readonly truncation: Truncation;
  private readonly truncationPosition: number;
  /** The last segment to search. */
  private readonly lastNumber: number;

  constructor(
    files: LogFiles,
    truncation: Truncation,
    readBytesMax: number,
    lastNumber: number,
    readsAhead = false,
  ) {
    this.files = files;
    this.truncation = truncation;
    this.truncationPosition = positionOf(truncation.filePosition.segment, truncation.filePosition.offset);
    this.window = new Window(readBytesMax, readsAhead);
    this.lastNumber = lastNumber;
  }

  /** Data at or after the last truncation point is invalid if it predates the truncation. */
  private stale(position: number, generation: number): boolean {
    return generation < this.truncation.generation && position >= this.truncationPosition;
  }

  /** @returns the batch header at a place, unless there is none or it is stale. */
  *batchAt(filePosition: FilePosition): Task<BatchHeader | undefined> {
    const segment = this.files.segments.get(filePosition.segment);
    if (segment === undefined) return undefined;
    const available = yield* this.window.cover(segment, filePosition.offset, batchHeaderBytes);
    if (available < batchHeaderBytes) return undefined;
    const position = positionOf(filePosition.segment, filePosition.offset);
    const at = filePosition.offset - this.window.start;
    const header = decodeBatchHeader(this.window.bytes, at, this.files.seed, position);
    return header === undefined || this.stale(position, header.generation) ? undefined : header;
  }

  *segmentHeader(number: number): Task<SegmentStart | undefined> {
    const segment = this.files.segments.get(number);
    if (segment === undefined) return undefined;
    const available = yield* this.window.cover(segment, 0, segmentHeaderBytes);
    if (available < segmentHeaderBytes) return undefined;
    const header = decodeSegmentHeader(this.window.bytes, -this.window.start, this.files.seed, number);
    return header === undefined || this.stale(positionOf(number, 0), header.generation) ? undefined : header;
  }

  /**
   * Where a log that ended in `segment` continues in the next one; undefined if the next segment does not
   * continue it. A corrupt segment header is tolerated if the first batch is intact.
   */
  *nextSegment(segment: number, end: LogEnd): Task<FilePosition | undefined> {
    const number = segment + 1;
    if (number > this.lastNumber) return undefined;
    const filePosition = { segment: number, offset: segmentHeaderBytes };
    const header = yield* this.segmentHeader(number);
    if (header !== undefined && continues(end, header.previous)) return filePosition;
    const batch = yield* this.batchAt(filePosition);
    return batch !== undefined && continues(end, batch.previous) ? filePosition : undefined;
  }

  /**
   * Where the log continues after a frame or a skipped sync marker; undefined if nothing directly continues
   * `end`.
   */
  *next(
    filePosition: FilePosition,
    end: LogEnd,
  ): Task<{ filePosition: FilePosition; header: BatchHeader | undefined } | undefined> {
    const here = yield* this.batchAt(filePosition);
    if (here !== undefined && continues(end, here.previous)) return { filePosition, header: here };
    const rolled = yield* this.nextSegment(filePosition.segment, end);
    if (rolled === undefined) return undefined;
    const first = yield* this.batchAt(rolled);
    return {
      filePosition: rolled,
      header: first !== undefined && continues(end, first.previous) ? first : undefined,
    };
  }

  /**
   * Reads the records in [offset, stop) of a segment, checking each against its predecessor.
   * @param take receives each record and its file offset. Returning false ends the walk after that record.
   */
  *walk(
    segment: Segment,
    from: number,
    stop: number,
    end: LogEnd,
    take: (entry: Entry, offset: number) => boolean,
  ): Task<WalkResult> {
    let offset = from;
    let need = recordHeaderBytes;
    while (offset < stop) {
      const fileEnded = (yield* this.window.cover(segment, offset, need)) < need;
      const { bytes, start } = this.window;
      const view = viewOf(bytes);
      const limit = Math.min(start + bytes.length, stop) - start;
      let error: RecordError | undefined;
      while (offset < stop) {
        const entry = decodeEntry(bytes, offset - start, limit, end, view);
        if (typeof entry === "string") {
          error = entry;
          break;
        }
        offset += entry.size;
        end = endOf(entry);
        need = recordHeaderBytes;
        if (!take(entry, offset - entry.size)) return { offset, end, error: undefined, next: undefined };
      }
      if (error === undefined) break;
      // A record that crosses the window's end is read again from its start. Only then is "short" an error.
      const left = limit - (offset - start);
      const size = left >= recordHeaderBytes ? getU32(bytes, offset - start + 4) : recordHeaderBytes;
      const fits = size <= stop - offset && size <= recordBytesMax;
      // Use the bytes that were just checked: another read may return different ones.
      const next = error === "body" ? afterRecord(bytes, offset - start, { offset, end }) : undefined;
      if (error !== "short" || !fits || fileEnded) return { offset, end, error, next };
      need = size;
    }
    return { offset, end, error: undefined, next: undefined };
  }

  /**
   * Searches this and later segments for the first header at or after `from` that `accept` accepts.
   * @param here the unreadable position.
   * @param leftovers collects other data seen on the way. It is complete only if nothing was found.
   */
  *search(
    from: FilePosition,
    here: number,
    accept: (anchor: Anchor) => boolean,
    leftovers: Leftovers,
  ): Task<Anchor | undefined> {
    for (let number = from.segment; number <= this.lastNumber; number++) {
      const segment = this.files.segments.get(number);
      if (segment === undefined) continue;
      let offset = from.offset;
      if (number > from.segment) {
        offset = segmentHeaderBytes;
        const header = yield* this.segmentHeader(number);
        if (header !== undefined) {
          const anchor = { ...header, filePosition: { segment: number, offset: segmentHeaderBytes } };
          if (accept(anchor)) return anchor;
        }
        this.noteDirty(number, 0, segmentHeaderBytes, leftovers);
      }
      offset = alignUp(offset);
      while (offset < segment.size) {
        const available = yield* this.window.cover(segment, offset, frameAlignmentBytes);
        const found = this.searchWindow(number, offset, accept, leftovers);
        if (found !== undefined) return found;
        if (available <= 0) break;
        // Never split an aligned block between two windows.
        const alignedBytes = available - (available % frameAlignmentBytes);
        offset += alignedBytes > 0 ? alignedBytes : available;
      }
    }
    return this.truncationAnchor(here, accept);
  }

  /** The last truncation is an anchor too: everything before it was synced at that time. */
  private truncationAnchor(here: number, accept: (anchor: Anchor) => boolean): Anchor | undefined {
    const { filePosition, previous } = this.truncation;
    const position = this.truncationPosition;
    if (position <= here) return undefined;
    const { segment, offset } = filePosition;
    const anchor = { filePosition: { segment, offset: alignUp(offset) }, previous, syncedPosition: position };
    return accept(anchor) ? anchor : undefined;
  }

  private searchWindow(
    number: number,
    offset: number,
    accept: (anchor: Anchor) => boolean,
    leftovers: Leftovers,
  ): Anchor | undefined {
    const { bytes, start } = this.window;
    // Most windows hold only preallocated zeros.
    const end = endOfData(bytes, offset - start, bytes.length);
    for (let at = offset - start; at < end; at += frameAlignmentBytes) {
      if (bytes.length - at >= batchHeaderBytes && getU32(bytes, at) === batchMagic) {
        const position = positionOf(number, start + at);
        const header = decodeBatchHeader(bytes, at, this.files.seed, position);
        if (header !== undefined) {
          const filePosition = { segment: number, offset: start + at };
          const anchor = {
            filePosition: filePosition,
            previous: header.previous,
            syncedPosition: header.syncedPosition,
          };
          if (this.stale(position, header.generation)) leftovers.stale = true;
          else if (accept(anchor)) return anchor;
        }
      }
    }
    this.noteDirty(number, offset, start + end, leftovers);
    return undefined;
  }

  /** Records the last non-zero byte in the part of [from, to) that is in memory. */
  private noteDirty(number: number, from: number, to: number, leftovers: Leftovers): void {
    const { bytes, start } = this.window;
    const end = endOfData(bytes, from - start, Math.min(to - start, bytes.length));
    if (end > from - start) leftovers.dirty.set(number, start + end);
  }
}
