import { assert } from "../base/assert.ts";
import { LogError } from "../base/errors.ts";
import { type Done, runTask, type Task, wait } from "../base/task.ts";
import { DiskFault, isFull } from "../io/disk.ts";
import { type Segment, segmentName, unfinishedName } from "./format/segment.ts";
import type { LogFiles } from "./log-files.ts";
import type { OpenedLog } from "./recovery/opened-log.ts";

export interface PreallocatorEvents {
  /** The next segment is ready, or the disk has no space for it. */
  changed(): void;
  failed(error: Error, operation: string): void;
}

/** Cancels the creation of a segment that is no longer wanted. */
class Abandoned extends Error {}

/** The next segment is ready by the time clients have used this fraction of their space in the active one. */
const readyFraction = 7 / 8;

/**
 * Prepares the next segment in the background, so that appends never wait for allocation. It recycles a
 * trimmed segment if there is one. Otherwise it zero-fills a new file gradually as the active segment fills
 * up, because writing it all at once would stall appends.
 */
export class SegmentPreallocator {
  private readonly files: LogFiles;
  private readonly reserveBytes: number;
  /** Zero-filling may proceed up to this offset. */
  private allowedBytes = 0;
  /** Resumes zero-filling when more is allowed. */
  private paused: Done<void> | undefined;
  /** The segment being created is no longer wanted. Creation stops at its next pause. */
  private abandoned = false;
  private readonly events: PreallocatorEvents;
  private segment: Segment | undefined;
  /** The number of the next segment. */
  private wanted: number;
  private creating = false;
  private stopped = false;
  /** The error with which a creation failed. After one, the directory's content is unknown. */
  private failure: Error | undefined;
  private held = false;
  /** The segment's space has been temporarily released for a snapshot. */
  private spaceReleased = false;
  /** The last attempt found the disk full. */
  full = false;
  private waiting: Done<Segment> | undefined;
  /** Called when it is time to retry on a full disk. */
  private spaceWaiter: Done<void> | undefined;
  private idle: Done<void>[] = [];

  constructor(opened: OpenedLog, reserveBytes: number, events: PreallocatorEvents) {
    const { filePosition } = opened.scan;
    this.files = opened.files;
    this.reserveBytes = reserveBytes;
    this.wanted = filePosition.segment + 1;
    if (opened.spare !== undefined) this.keep(opened.spare);
    this.events = events;
    this.keepAheadOf(filePosition.offset, this.files.get(filePosition.segment).size);
  }

  get bytes(): number {
    return this.segment?.size ?? 0;
  }

  /** It is not known yet whether the disk has space for the next segment. */
  get isUndecided(): boolean {
    return this.creating && !this.full;
  }

  /** An append is waiting for space, and blocks all later operations. */
  get isAwaited(): boolean {
    return this.waiting !== undefined || this.spaceWaiter !== undefined;
  }

  /**
   * A segment could not grow because the disk is full. Calls `done` when it is time to retry, or with an
   * error if the log is closing.
   */
  awaitSpace(done: Done<void>): void {
    assert(this.spaceWaiter === undefined, "only one writer waits for disk space");
    this.spaceWaiter = done;
    this.full = true;
    this.spaceReleased = false;
    if (this.stopped) this.serveWaiters();
    this.events.changed();
  }

  /** Retries everything that is waiting for disk space. */
  checkForSpace(): void {
    const { spaceWaiter } = this;
    this.spaceWaiter = undefined;
    this.resume();
    if (spaceWaiter === undefined) return this.ensureNext();
    this.full = this.segment === undefined;
    spaceWaiter(undefined, undefined);
    this.ensureNext();
    this.events.changed();
  }

  /** Creates the next segment unless it exists. Also the retry after `full`. */
  ensureNext(): void {
    if (this.segment !== undefined || this.creating || this.stopped || this.held || this.spaceReleased)
      return;
    this.creating = true;
    runTask(this.create(this.wanted), (error) => {
      this.creating = false;
      this.abandoned = false;
      if (isFull(error)) this.full = true;
      // There was space for this segment, but the active one may still be waiting to grow.
      else if (error === undefined) this.full = this.spaceWaiter !== undefined;
      else if (!(error instanceof Abandoned) && !isStopping(error)) this.fail(error);
      this.events.changed();
      this.serveWaiters();
      for (const done of this.idle.splice(0)) done(this.failure, undefined);
    });
  }

  private fail(error: Error): void {
    if (this.failure !== undefined) return;
    this.stopped = true;
    this.failure = error;
    this.events.failed(error, "write segment ahead");
  }

  private *create(number: number): Task<void> {
    if (!this.files.isValidSegmentNumber(number))
      throw new DiskFault("full", "the log has used up the numbers of its segments");
    const pace = (offset: number): Task<number> => this.pace(offset);
    const onWriteError = (error: Error): void => {
      if (!isFull(error)) this.fail(error);
    };
    try {
      const recycled = yield* this.files.recycle(number);
      this.keep(
        recycled ?? (yield* this.files.create(number, this.files.segmentBytes, { pace, onWriteError })),
      );
    } catch (error) {
      // Remove the partial file to free its space. After an I/O failure, touch nothing and report it
      // immediately; the next start removes the file.
      if (this.failure === undefined && (isFull(error) || error instanceof Abandoned))
        yield* this.removePartial(number);
      throw error;
    }
  }

  private keep(segment: Segment): void {
    this.segment = segment;
    this.files.pinNext(segment);
  }

  private *pace(offset: number): Task<number> {
    while (offset > this.allowedBytes && !this.isUrgent) {
      yield* wait<void>((done) => {
        this.paused = done;
      });
    }
    // The next start removes the partial file.
    if (this.stopped) throw new LogError("stopping", "the log is closing");
    if (this.abandoned) throw new Abandoned();
    return this.isUrgent ? this.files.segmentBytes : this.allowedBytes;
  }

  /**
   * Whether to skip pacing: a caller is waiting for the segment or for idleness, the log is closing, or the
   * disk was full and clients are waiting for space.
   */
  private get isUrgent(): boolean {
    return this.stopped || this.full || this.waiting !== undefined || this.idle.length > 0;
  }

  private resume(): void {
    const { paused } = this;
    this.paused = undefined;
    paused?.(undefined, undefined);
  }

  /**
   * Paces zero-filling: the active segment, of `size` bytes, is filled up to `offset`. The next one is ready
   * before clients run out of space.
   */
  keepAheadOf(offset: number, size: number): void {
    const clientBytes = (size - this.reserveBytes) * readyFraction;
    this.allowedBytes =
      clientBytes > offset ? (this.files.segmentBytes * offset) / clientBytes : this.files.segmentBytes;
    this.resume();
  }

  /**
   * Even the removal can fail on a full disk. That is reported as an I/O error, because continuing could
   * leave the file after a gap.
   */
  private *removePartial(number: number): Task<void> {
    try {
      yield* this.removeFile(number);
    } catch (error) {
      throw isFull(error) ? new DiskFault("io", `${error.message}, to remove a segment`, error) : error;
    }
  }

  private *removeFile(number: number): Task<void> {
    const { disk, directory } = this.files;
    const names = yield* wait<readonly string[]>((done) => disk.list(directory, done));
    // If the rename failed in a full directory, the file still has its temporary name.
    const left = [unfinishedName(number), segmentName(number)].find((name) => names.includes(name));
    if (left === undefined) return;
    yield* wait<void>((done) => disk.remove(`${directory}/${left}`, done));
    yield* this.files.syncDirectory();
  }

  /** Hands the next segment to the log once it is ready, and advances to the following number. */
  take(done: Done<Segment>): void {
    assert(this.waiting === undefined, "only one writer waits for the next segment");
    this.waiting = done;
    // An append has priority over a snapshot that is using the released space.
    this.spaceReleased = false;
    this.ensureNext();
    this.serveWaiters();
    this.resume();
  }

  /** Completes waiting calls when the segment is ready, or when it never will be. */
  private serveWaiters(): void {
    const { waiting, segment, spaceWaiter } = this;
    if (spaceWaiter !== undefined && this.stopped) {
      this.spaceWaiter = undefined;
      spaceWaiter(new LogError("stopping", "the log is closing"), undefined);
    }
    if (waiting === undefined) return;
    if (this.stopped) {
      this.waiting = undefined;
      waiting(new LogError("stopping", "the log is closing"), undefined as never);
    } else if (segment !== undefined) {
      this.waiting = undefined;
      this.segment = undefined;
      this.wanted = segment.number + 1;
      waiting(undefined, segment);
    }
  }

  /**
   * Calls `done` when no segment is being created; one in progress is finished or abandoned first. `done`
   * receives the error of a failed creation: that file may or may not exist, so removing earlier segments
   * could leave a gap.
   */
  whenIdle(done: Done<void>, begun: "finished" | "abandoned" = "finished"): void {
    if (!this.creating) return done(this.failure, undefined);
    this.idle.push(done);
    if (begun === "abandoned" && this.waiting === undefined) this.abandoned = true;
    this.resume();
  }

  /**
   * Changes the number of the next segment. It is not created until `release`.
   * @returns the preallocated segment, if it no longer has the right number.
   */
  retarget(number: number): Segment | undefined {
    assert(!this.creating, "the next segment's number changes only while none is being created");
    this.held = true;
    this.wanted = number;
    if (this.segment === undefined || this.segment.number === number) return undefined;
    const unusable = this.segment;
    this.segment = undefined;
    return unusable;
  }

  /**
   * The disk is full: gives up the preallocated segment to free its space. None is created until
   * `reclaimSpace`.
   */
  releaseSpace(): Segment | undefined {
    this.spaceReleased = true;
    this.full = true;
    this.events.changed();
    const { segment } = this;
    this.segment = undefined;
    return segment;
  }

  reclaimSpace(): void {
    if (!this.spaceReleased) return;
    this.spaceReleased = false;
    this.ensureNext();
  }

  release(): void {
    this.held = false;
    this.ensureNext();
  }

  /** Stops creating and handing out segments. */
  halt(): void {
    this.stopped = true;
    this.serveWaiters();
    this.resume();
  }

  /** @returns the preallocated segment, for the caller to close. */
  stop(): Segment | undefined {
    this.halt();
    const { segment } = this;
    this.segment = undefined;
    return segment;
  }
}

/** Whether an operation was cancelled because the log is closing. */
export function isStopping(error: Error): boolean {
  return error instanceof LogError && error.code === "stopping";
}
