import type { Entry, LogEnd } from "../base/entry.ts";
import type { Task } from "../base/task.ts";
import {
  type BadRecord,
  type CorruptRange,
  framesBetween,
  type LocatedBatch,
  rangeOfBadBody,
  rangeOfBadRecord,
} from "./corruption.ts";
import { type BatchHeader, batchBytes } from "./format/batch.ts";
import { alignUp, batchHeaderBytes, type FilePosition, positionOf } from "./format/format.ts";
import type { Truncation } from "./format/meta.ts";
import type { LogFiles } from "./log-files.ts";
import { type Anchor, continues, follows, type Leftovers, Scanner, type WalkResult } from "./scanner.ts";
import { endAfterTruncation, headerAfterTruncation, payloadEndOf } from "./truncate.ts";

/** Callbacks of a walk. Returning false ends the walk. */
export interface LogVisitor {
  batch?(batch: LocatedBatch): void;
  /** The walk entered a segment whose first record follows `end`. */
  segment?(number: number, end: LogEnd): Task<void>;
  /** Reading resumes after an unreadable region. Records were lost only if `corruption` was called first. */
  resumed?(anchor: Anchor): void;
  entry(entry: Entry, offset: number, batch: LocatedBatch): boolean;
  corruption(corruption: CorruptRange): boolean;
}

/** A position up to which the log is known to have been synced. */
export interface Synced {
  readonly upTo: Anchor;
  /** Whether this is the end of an open log, where the walk stops. */
  readonly isEnd: boolean;
  /** Records up to here are no longer needed. Corruption among them does not hide later records. */
  readonly obsoleteUpTo?: LogEnd;
}

/** A batch that was not read to its end, and the offset at which it now ends. */
export interface Clip extends LocatedBatch {
  readonly offset: number;
  /** Its next record is bad and nothing proves that it was ever synced. */
  readonly torn: boolean;
}

/**
 * Reads the log in order. Where no valid record or batch header follows, it looks for evidence that the
 * position was synced: a later header, a truncation record or a sync marker. With evidence, this is
 * corruption, which is never truncated. Without, it is a torn tail and the log ends there. Bytes at or after
 * the last truncation point that predate it are ignored.
 */
export class LogWalk {
  readonly scanner: Scanner;
  /** What the last unsuccessful search found. */
  readonly leftovers: Leftovers = { dirty: new Map<number, number>(), stale: false };
  end: LogEnd;
  /** Where the next frame is expected. */
  filePosition: FilePosition;
  clip: Clip | undefined;
  private readonly files: LogFiles;
  private readonly truncation: Truncation;
  private readonly visitor: LogVisitor;
  private readonly synced: Synced | undefined;
  private stopped = false;

  constructor(
    files: LogFiles,
    truncation: Truncation,
    readBytesMax: number,
    start: { readonly filePosition: FilePosition; readonly end: LogEnd },
    visitor: LogVisitor,
    synced?: Synced,
  ) {
    this.files = files;
    this.truncation = truncation;
    this.visitor = visitor;
    this.synced = synced;
    this.filePosition = start.filePosition;
    this.end = start.end;
    // Without a known end, read to the end of the files.
    this.scanner = new Scanner(files, truncation, readBytesMax, files.lastNumber, synced?.isEnd !== true);
  }

  *run(): Task<void> {
    while (!this.stopped && !this.atLimit()) {
      const next = yield* this.scanner.next(this.filePosition, this.end);
      if (next !== undefined) {
        yield* this.moveTo(next.filePosition);
        if (next.header !== undefined) yield* this.readBatch(next.header);
        continue;
      }
      const anchor = yield* this.search(
        this.filePosition,
        positionOf(this.filePosition.segment, this.filePosition.offset),
      );
      if (anchor === undefined) return;
      const extents = framesBetween(this.files, this.filePosition, anchor.filePosition);
      this.reportCorruption({ before: this.end, after: anchor.previous, extents, batch: undefined });
      yield* this.resume(anchor);
    }
  }

  private atLimit(): boolean {
    return this.synced?.isEnd === true && this.end.index >= this.synced.upTo.previous.index;
  }

  /**
   * Finds the first position after `from` at which the log continues, or that proves that `here` was synced.
   */
  private *search(from: FilePosition, here: number): Task<Anchor | undefined> {
    const { end, synced } = this;
    const accept = (anchor: Anchor): boolean =>
      follows(end, anchor.previous) && (anchor.syncedPosition > here || continues(end, anchor.previous));
    this.leftovers.dirty.clear();
    this.leftovers.stale = false;
    const found = yield* this.scanner.search(from, here, accept, this.leftovers);
    if (found !== undefined || synced === undefined) return found;
    const { upTo } = synced;
    return upTo.syncedPosition > here && follows(end, upTo.previous) ? upTo : undefined;
  }

  private *moveTo(filePosition: FilePosition): Task<void> {
    const entered = filePosition.segment !== this.filePosition.segment;
    this.filePosition = filePosition;
    if (entered && this.visitor.segment !== undefined)
      yield* this.visitor.segment(filePosition.segment, this.end);
  }

  private reportCorruption(corruption: CorruptRange): void {
    if (corruption.after.index > corruption.before.index && !this.visitor.corruption(corruption))
      this.stopped = true;
  }

  private *resume(anchor: Anchor): Task<void> {
    this.end = anchor.previous;
    this.visitor.resumed?.(anchor);
    yield* this.moveTo(anchor.filePosition);
  }

  /** Reads the records of the batch at `place`, then moves past it or to where reading can resume. */
  private *readBatch(header: BatchHeader): Task<void> {
    const { filePosition } = this;
    const { segment, offset } = filePosition;
    const batch = { filePosition: filePosition, header };
    this.visitor.batch?.(batch);
    const stop = endAfterTruncation(this.truncation, batch);
    const clipped = stop < payloadEndOf(batch);
    const resumed = yield* this.readRecords(batch, stop);
    if (this.stopped) return;
    if (clipped) this.clip = { ...batch, offset: stop, torn: false };
    if (resumed) return;
    this.filePosition = { segment, offset: clipped ? alignUp(stop) : offset + batchBytes(header) };
  }

  /** @returns whether reading resumed elsewhere, after corruption. */
  private *readRecords(batch: LocatedBatch, stop: number): Task<boolean> {
    const { filePosition, header } = batch;
    const segment = this.files.get(filePosition.segment);
    const take = (entry: Entry, offset: number): boolean => {
      if (!this.visitor.entry(entry, offset, batch)) this.stopped = true;
      return !this.stopped;
    };
    let offset = filePosition.offset + batchHeaderBytes;
    for (;;) {
      const walked = yield* this.scanner.walk(segment, offset, stop, this.end, take);
      this.end = walked.end;
      if (walked.error === undefined) return false;
      const nextFrame = { segment: filePosition.segment, offset: filePosition.offset + batchBytes(header) };
      const anchor = yield* this.search(nextFrame, positionOf(filePosition.segment, walked.offset));
      if (anchor === undefined) {
        this.stopped = true;
        this.clip = { filePosition, header, offset: walked.offset, torn: true };
        return false;
      }
      const badRecord: BadRecord = {
        filePosition,
        header: headerAfterTruncation(this.truncation, batch),
        offset: walked.offset,
        payloadEnd: stop,
        before: walked.end,
      };
      const next = walked.next ?? this.skipObsolete(badRecord);
      if (next === undefined) {
        this.reportCorruption(rangeOfBadRecord(this.files, badRecord, anchor));
        yield* this.resume(anchor);
        return true;
      }
      this.reportCorruption(rangeOfBadBody(badRecord, next));
      if (this.stopped) return false;
      this.end = next.end;
      offset = next.offset;
    }
  }

  /**
   * Where the batch of a bad record continues after the obsolete records. The chain is known at that point.
   */
  private skipObsolete({ before, filePosition, header, payloadEnd }: BadRecord): WalkResult["next"] {
    const end = this.synced?.obsoleteUpTo;
    if (end === undefined || end.index <= before.index) return undefined;
    const offset = filePosition.offset + batchHeaderBytes + end.pos - header.previous.pos;
    return end.index < header.previous.index + header.count && offset < payloadEnd
      ? { offset, end }
      : undefined;
  }
}
