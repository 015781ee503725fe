import { type EntryContent, emptyLogEnd, type LogEnd } from "../../base/entry.ts";
import { type FaultCode, LogError } from "../../base/errors.ts";
import { formatUnconfirmed } from "../../base/releases.ts";
import { type Done, runTask, type Task } from "../../base/task.ts";
import { type Micros, millisecond } from "../../base/units.ts";
import { type RetentionOutlook, stateSizeFactor } from "../../commitlog/application.ts";
import type { CommitLog } from "../../commitlog/commit-log.ts";
import { changeContent, type GroupChange } from "../../commitlog/group-entry.ts";
import type { Clock, Timer } from "../../io/clock.ts";
import { isFull } from "../../io/disk.ts";
import { rethrowBug } from "../../io/faults.ts";
import { pause } from "../../io/pause.ts";
import { trimmedFormatVersion } from "../../storage/format/format.ts";
import type { LogStore } from "../../storage/log-store.ts";
import type { SnapshotFile } from "../../storage/snapshot-files.ts";
import { type Retention, RetentionPolicy } from "./retention.ts";

export interface LogCompactorOptions {
  readonly clock: Clock;
  readonly retention: Retention | undefined;
  /** The proven age of the entries up to an index. */
  ageOf(index: number): Micros;
  readonly commitLog: CommitLog;
  readonly store: LogStore;
  /** See `Application.neededFrom`. */
  neededFrom(starts: readonly number[], outlook: RetentionOutlook): number;
  /** See `Application.stateBytes`. */
  stateBytes(): number | undefined;
  /** Whether this node leads, and has applied the whole log. */
  isReadyLeader(): boolean;
  /** Appends a configuration entry. Calls `done` once it is applied. */
  propose(content: EntryContent, done: Done<unknown>): void;
  /** Corruption up to `end` no longer needs repair. */
  ignoreCorruptionUpTo(end: LogEnd): void;
  /** The snapshot that a peer is fetching. The entries after it must be kept. */
  pinnedSnapshot(): SnapshotFile | undefined;
  /** Cancels a checkpoint that is being written: a snapshot has priority. */
  cancelCheckpoint(): void;
  /** A snapshot could not be written, renamed or removed. */
  failed(error: Error): void;
  notify(change: "begun" | "written" | "given-up", index: number): void;
  /** The log now starts after `before` on all nodes. */
  startMoved(before: LogEnd): void;
  /** The directory's format version. */
  format(): number;
  /** Whether every member reads a format version. */
  allSupport(version: number): boolean;
  /** Saves the directory's format version. Calls `refused` if the disk is full. */
  saveFormat(version: number, refused: () => void): void;
}

/**
 * The progress of an operator's trim. It only moves forward, so a trim requests at most one snapshot.
 * - `started`: it may still request a snapshot.
 * - `needs-no-snapshot`: it has requested one, or has found one after its index.
 * - `start-proposed`: it has proposed a new start, so its outcome is unknown if it fails.
 */
type TrimStage = "started" | "needs-no-snapshot" | "start-proposed";

/** How often an operator's trim request checks its progress. */
const trimPollInterval: Micros = 20 * millisecond;
/** How often a deletion is retried while a peer fetches an older snapshot. */
const pinnedRetryInterval: Micros = 1_000 * millisecond;
/** Trim requests that may wait at one time. */
const trimRequestsMax = 1_024;

/**
 * Takes snapshots and deletes the log's oldest entries. This order keeps every node able to restart and to
 * catch up others:
 * 1. A committed entry switches the group to a format that may be trimmed.
 * 2. A snapshot marker (a `point` entry) makes every node write its state as of that entry.
 * 3. Once the leader's snapshot is synced and retention allows it, a `start` entry moves the log's start past
 *    the marker.
 * 4. Each node deletes older snapshots, and the segments covered by its latest snapshot at or before the
 *    start.
 */
export class LogCompactor {
  private readonly options: LogCompactorOptions;
  private readonly policy: RetentionPolicy;
  private timer: Timer | undefined;
  private pinnedRetry: Timer | undefined;
  private writing = false;
  private proposing = false;
  /** The last write, of a snapshot or the format version, failed because the disk was full. */
  private diskFull = false;
  private stopped = false;
  /** The latest snapshot that this leader requested. */
  private requested: LogEnd = emptyLogEnd;
  /** The log's size at the last retention check. */
  private checkedAtPos = 0;
  /** The index before the log's first entry, as last reported. */
  private startIndex = -1;
  /** A snapshot that is waiting for the log to be durable up to `index`. */
  private ready: { readonly index: number; readonly done: Done<void> } | undefined;
  /** Called once no snapshot is being written. */
  private idle: (() => void) | undefined;
  /** The requests that wait for each trim in progress, by its index. */
  private readonly trims = new Map<number, Done<number>[]>();
  private trimRequests = 0;

  constructor(options: LogCompactorOptions) {
    this.options = options;
    this.policy = new RetentionPolicy(options.retention ?? {}, options.ageOf);
  }

  start(): void {
    this.applied();
    if (this.options.retention !== undefined) this.arm();
  }

  private arm(): void {
    const { clock } = this.options;
    this.timer = clock.at(clock.monotonic() + this.policy.interval, () => {
      this.check();
      this.arm();
    });
  }

  private check(): void {
    this.checkedAtPos = this.options.commitLog.appliedEnd.pos;
    if (this.options.isReadyLeader() && !this.proposing && !this.stopped) this.decide();
  }

  private checkEarly(): void {
    const { commitLog, store, clock } = this.options;
    const grown = commitLog.appliedEnd.pos - this.checkedAtPos;
    if (!this.policy.isCheckDue(grown, store.snapshots.all.at(-1)?.bytes ?? 0)) return;
    this.checkedAtPos = commitLog.appliedEnd.pos;
    clock.soon(() => this.check());
  }

  // ---- As leader

  private decide(): void {
    const { clock, commitLog, store } = this.options;
    if (!this.policy.isEnabled) return;
    if (commitLog.format < trimmedFormatVersion) return this.proposeFormat(trimmedFormatVersion);
    const now = commitLog.appliedEnd;
    const snapshots = store.snapshots.all;
    const ends = snapshots.map(({ end }) => end).filter(({ index }) => index > commitLog.start.index);
    const expired = ends.filter((end) => this.policy.isExpired(end, now));
    const outlook = {
      bytes: expired.map(({ pos }) => pos - commitLog.start.pos),
      ...this.policy.forecast(ends, now),
    };
    const needed = this.options.neededFrom(
      expired.map(({ index }) => index + 1),
      outlook,
    );
    const unneeded = expired.findLast(({ index }) => index < needed);
    if (unneeded !== undefined) return this.propose({ kind: "start", before: unneeded });
    const latest = snapshots.at(-1)?.end;
    const last = latest !== undefined && latest.index > this.requested.index ? latest : this.requested;
    const hasNewData = commitLog.lastDataIndex > (latest?.index ?? -1);
    if (this.writing || !this.policy.isSnapshotDue(last, now, hasNewData)) return;
    if (now.pos - last.pos < stateSizeFactor * (this.options.stateBytes() ?? 0)) return;
    this.requested = now;
    this.propose({ kind: "point", at: clock.wall() });
  }

  /** Proposes a format version if this node leads and all members support it. */
  proposeFormat(version: number): void {
    const { commitLog, allSupport, isReadyLeader } = this.options;
    if (
      commitLog.format < version &&
      isReadyLeader() &&
      !this.proposing &&
      !this.stopped &&
      allSupport(version)
    )
      this.propose({ kind: "format", version });
  }

  private propose(change: GroupChange): void {
    this.proposing = true;
    // If the proposal is rejected, the next periodic check tries again.
    this.options.propose(changeContent(change), () => {
      this.proposing = false;
    });
  }

  /**
   * Handles an operator's request to delete the entries before an index. The start moves past the latest
   * snapshot before that index. If there is none, one is taken, which a later trim can use if this one
   * cannot. A retried request joins the trim in progress.
   */
  trimBefore(before: number, done: Done<number>): void {
    if (this.trimRequests >= trimRequestsMax)
      return done(new LogError("pending-full", `${this.trimRequests} trim requests are already waiting`), 0);
    this.trimRequests += 1;
    const joined = this.trims.get(before);
    if (joined !== undefined) return void joined.push(done);
    const waiting = [done];
    this.trims.set(before, waiting);
    runTask(this.runTrim(before), (error, first = 0) => {
      rethrowBug(error);
      this.trims.delete(before);
      this.trimRequests -= waiting.length;
      for (const one of waiting) one(error, first);
    });
  }

  /** The index before which an operator may delete entries. */
  private get trimLimit(): number {
    const { stateBytes, neededFrom } = this.options;
    if (stateBytes() === undefined) return Number.POSITIVE_INFINITY;
    return neededFrom([], { bytes: [], ...this.policy.forecast([], emptyLogEnd) });
  }

  /** @returns the log's first index. */
  private *runTrim(requested: number): Task<number> {
    const { clock, commitLog, store } = this.options;
    let stage: TrimStage = "started";
    // Another leader may still commit the new start.
    const errorOf = (code: FaultCode, why: string): LogError =>
      new LogError(code, why, stage === "start-proposed" ? { retry: "unknown" } : {});
    this.diskFull = false;
    this.applied();
    for (;;) {
      if (this.stopped) throw errorOf("stopping", "the node is stopping");
      if (!this.options.isReadyLeader()) throw errorOf("not-leader", "only the leader moves the log's start");
      const { start, format } = commitLog;
      const before = Math.min(requested, this.trimLimit);
      if (format < trimmedFormatVersion && !this.options.allSupport(trimmedFormatVersion))
        throw errorOf("unavailable", formatUnconfirmed);
      const ready = this.options.format() >= trimmedFormatVersion && !this.writing && !this.proposing;
      const snapshot = store.snapshots.all.findLast(({ end }) => end.index < before);
      // With a snapshot at or after the index, another one would serve neither this trim nor the next.
      if (stage === "started" && store.snapshots.all.some(({ end }) => end.index >= before))
        stage = "needs-no-snapshot";
      if (format < trimmedFormatVersion) this.proposeFormat(trimmedFormatVersion);
      else if (start.index + 1 >= before && this.options.format() >= trimmedFormatVersion) {
        // Nothing is left to delete, so the snapshot that another trim may be writing does not matter.
        return start.index + 1;
      } else if (ready && snapshot !== undefined && snapshot.end.index > start.index) {
        stage = "start-proposed";
        this.propose({ kind: "start", before: snapshot.end });
      } else if (ready && stage === "started") {
        stage = "needs-no-snapshot";
        this.propose({ kind: "point", at: clock.wall() });
      } else if (this.diskFull && !this.writing)
        throw errorOf(
          "disk-full",
          "the disk is full, and its reserve is too small for the snapshot that a trim needs",
        );
      else if (ready) return start.index + 1;
      yield* pause(clock, trimPollInterval);
    }
  }

  // ---- On every node

  /** Called from within `apply`, when the state is exactly that at a snapshot marker. */
  onSnapshotMarker(at: Micros): void {
    const { commitLog, store } = this.options;
    const end = commitLog.appliedEnd;
    // A node that is still writing the previous snapshot, or replaying its log, skips this one.
    if (this.writing || this.stopped || this.options.format() < trimmedFormatVersion) return;
    if (store.snapshots.all.some((one) => one.end.index >= end.index)) return;
    this.writing = true;
    this.options.cancelCheckpoint();
    const chunks = this.untilStopped(commitLog.snapshot());
    const ready = (done: Done<void>): void => commitLog.flush(end.index, () => this.whenDurable(end, done));
    this.options.notify("begun", end.index);
    const releaseSpace = (done: Done<boolean>): void => store.releaseReservedSpace(done);
    runTask(store.snapshots.write({ end, at }, chunks, ready, releaseSpace), (error) => {
      this.diskFull = isFull(error);
      store.preallocator.reclaimSpace();
      if (error !== undefined) this.options.failed(error);
      this.options.notify(error === undefined ? "written" : "given-up", end.index);
      // After a failure the log keeps its start, and the next marker triggers another attempt.
      this.writing = false;
      this.idle?.();
      if (!this.stopped) this.trim();
    });
  }

  /** Takes a snapshot without a marker, for a peer that needs the state at `index` or later. */
  takeSnapshot(index: number): void {
    const { clock, commitLog } = this.options;
    if (commitLog.appliedIndex >= index) this.onSnapshotMarker(clock.wall());
  }

  private untilStopped(chunks: Iterator<Uint8Array>): Iterator<Uint8Array> {
    return {
      next: () => {
        if (this.stopped) throw new LogError("stopping", "the log is closing");
        return chunks.next();
      },
      return: () => chunks.return?.() ?? { done: true, value: undefined },
    };
  }

  /**
   * A leader may apply entries that its own disk has not synced, but a snapshot must never be ahead of the
   * local log.
   */
  private whenDurable({ index }: LogEnd, done: Done<void>): void {
    this.ready = { index, done };
    this.options.clock.soon(() => this.synced());
  }

  synced(): void {
    const { ready } = this;
    if (ready === undefined || (!this.stopped && this.options.store.durableIndex < ready.index)) return;
    this.ready = undefined;
    ready.done(this.stopped ? new LogError("stopping", "the log is closing") : undefined, undefined);
  }

  applied(): void {
    const { commitLog } = this.options;
    if (commitLog.format > this.options.format()) this.saveFormat();
    this.checkEarly();
    if (commitLog.start.index === this.startIndex) return;
    this.startIndex = commitLog.start.index;
    this.options.startMoved(commitLog.start);
    this.trim();
  }

  private saveFormat(): void {
    const { commitLog, store } = this.options;
    this.options.saveFormat(commitLog.format, () =>
      store.releaseReservedSpace((_, released) => {
        this.diskFull = !released;
        if (released && !this.stopped) this.saveFormat();
        store.preallocator.reclaimSpace();
      }),
    );
  }

  get isWriting(): boolean {
    return this.writing;
  }

  /**
   * The latest snapshot at or before the log's start. Together with the later entries, it represents the
   * whole log.
   */
  get base(): SnapshotFile | undefined {
    const { commitLog, store } = this.options;
    return store.snapshots.all.findLast(({ end }) => end.index <= commitLog.start.index);
  }

  /**
   * The snapshot for a follower that is behind the log's start. A leader that has just restarted may not know
   * the start yet, and may need that follower to commit and find out. Any remaining snapshot is safe, as all
   * cover only committed entries.
   */
  get offered(): SnapshotFile | undefined {
    return this.base ?? this.options.store.snapshots.all[0];
  }

  private trim(): void {
    const { clock, commitLog, store, pinnedSnapshot } = this.options;
    // These records will never be read again, so their corruption does not matter.
    this.options.ignoreCorruptionUpTo(commitLog.start);
    const pinned = pinnedSnapshot();
    // A peer may be fetching a snapshot that is later than the log's start.
    const base = pinned !== undefined && pinned.end.index <= commitLog.start.index ? pinned : this.base;
    if (base === undefined || this.options.format() < trimmedFormatVersion) return;
    for (const one of store.snapshots.all)
      if (one.end.index < base.end.index)
        runTask(store.snapshots.remove(one), (error) => error && this.options.failed(error));
    runTask(store.snapshots.removeCorruptBefore(base), (error) => error && this.options.failed(error));
    store.trim(base.end.index);
    // The start of an idle log may never move again.
    this.pinnedRetry?.cancel();
    if (base !== this.base && !this.stopped)
      this.pinnedRetry = clock.at(clock.monotonic() + pinnedRetryInterval, () => this.trim());
  }

  /** @param done is called once no write is in progress. */
  stop(done: () => void): void {
    this.stopped = true;
    this.timer?.cancel();
    this.pinnedRetry?.cancel();
    if (!this.writing) return done();
    this.idle = done;
    this.synced();
  }
}
