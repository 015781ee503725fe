import { type Task, wait } from "../base/task.ts";
import type { Segment } from "./format/segment.ts";

/** A speculative read. */
interface ReadAhead {
  readonly segment: Segment;
  readonly start: number;
  readonly length: number;
  bytes: Uint8Array | undefined;
  failed: boolean;
  /** Called when the read completes. */
  waiting: (() => void) | undefined;
}

/**
 * A read-ahead overlaps the current window by 1/16, so that a record that crosses the window's end is
 * complete in the next.
 */
const overlapDivisor = 16;

/**
 * A sliding in-memory window over a segment. A reader needs memory only for this, the read-ahead, and one
 * record.
 */
export class Window {
  private readonly readBytesMax: number;
  /** For sequential scans: read the next window while this one is being checked. */
  private readonly readsAhead: boolean;
  private ahead: ReadAhead | undefined;
  private segment: Segment | undefined;
  /** The bytes in memory, starting at file offset `start`. */
  bytes: Uint8Array = new Uint8Array(0);
  start = 0;

  constructor(readBytesMax: number, readsAhead = false) {
    this.readBytesMax = readBytesMax;
    this.readsAhead = readsAhead;
  }

  /**
   * Brings `length` bytes from `offset` into memory, or as many as the file has.
   * @returns how many bytes from `offset` on are in memory; at least `length`, unless the file ends before.
   */
  *cover(segment: Segment, offset: number, length: number): Task<number> {
    const wanted = Math.min(length, Math.max(0, segment.size - offset));
    const end = this.start + this.bytes.length;
    if (this.segment !== segment || offset < this.start || offset + wanted > end) {
      this.segment = segment;
      if (!(yield* this.useReadAhead(segment, offset, wanted))) {
        const bytes = Math.min(segment.size - offset, Math.max(this.readBytesMax, wanted));
        this.start = offset;
        this.bytes =
          bytes > 0
            ? yield* wait<Uint8Array>((done) => segment.file.read(offset, bytes, done))
            : new Uint8Array(0);
      }
      if (this.readsAhead) this.readAhead(segment);
    }
    return Math.max(0, this.start + this.bytes.length - offset);
  }

  /**
   * @returns whether the read-ahead covers the request. A failed one is repeated, so that the error reaches a
   * waiting caller.
   */
  private *useReadAhead(segment: Segment, offset: number, wanted: number): Task<boolean> {
    const { ahead } = this;
    if (ahead === undefined || ahead.segment !== segment) return false;
    if (offset < ahead.start || offset + Math.max(1, wanted) > ahead.start + ahead.length) return false;
    if (ahead.bytes === undefined && !ahead.failed) {
      yield* wait<void>((done) => {
        ahead.waiting = () => done(undefined, undefined);
      });
    }
    if (ahead.bytes === undefined || offset + wanted > ahead.start + ahead.bytes.length) return false;
    this.start = ahead.start;
    this.bytes = ahead.bytes;
    return true;
  }

  private readAhead(segment: Segment): void {
    const end = this.start + this.bytes.length;
    const start = Math.max(this.start, end - Math.floor(this.readBytesMax / overlapDivisor));
    const length = Math.min(segment.size - start, this.readBytesMax);
    this.ahead = undefined;
    if (end >= segment.size || start + length <= end) return;
    const ahead: ReadAhead = { segment, start, length, bytes: undefined, failed: false, waiting: undefined };
    this.ahead = ahead;
    segment.file.read(start, length, (error, bytes) => {
      ahead.failed = error !== undefined;
      if (error === undefined) ahead.bytes = bytes;
      ahead.waiting?.();
    });
  }
}
