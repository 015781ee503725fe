import type { Task } from "../../base/task.ts";
import { type Micros, second } from "../../base/units.ts";
import type { RetentionOutlook } from "../../commitlog/application.ts";
import { PeriodicTask } from "../../io/periodic-task.ts";
import type { BrokerContext } from "../context.ts";
import { isIncomplete } from "../index/message-index.ts";
import { type Backlog, Backlogs } from "./backlogs.ts";

/** A commit log offset at which retention would let the log start, and the bytes that it would delete. */
interface Start {
  readonly before: number;
  readonly bytes: number;
}

/** Retention asks regularly about the log, but not about a legacy master's files. */
const legacySurveyInterval: Micros = 10 * second;

/**
 * The leader's view of what retention wants to delete, and its decision about the unfinished messages in it. A limit
 * that the operator has set deletes them. Otherwise they are copied if that is cheap, and else their entries stay:
 *
 *     a dead letter among 2 GB of finished messages     copied, and the 2 GB are deleted
 *     a backlog of 10 GB among 1 GB of finished ones    kept in place, until the finished ones outweigh it
 *
 * So copies never take more writes than the traffic itself, and expired entries at most twice the backlog's space.
 */
export class RetentionPlan {
  /** The largest backlogs that are older than the retention time, and those that a limit will soon delete. */
  overdue: readonly Backlog[] = [];
  endangered: readonly Backlog[] = [];
  /** Whether expired entries stay only because the group's format has no copies of queued messages. */
  needsUpgrade = false;
  private readonly context: BrokerContext;
  private readonly backlogs: Backlogs;
  private readonly task: PeriodicTask;
  /** The commit log offset before which a legacy master's messages have expired. */
  private legacyStart = 0;
  private logStarts: readonly Start[] = [];
  /** The commit log offsets before which a limit deletes: now, and soon. */
  private limit = { now: 0, soon: 0 };
  /** The queued messages before this commit log offset are worth copying. */
  private approvedBefore = 0;
  private nextLegacySurvey: Micros = 0;

  constructor(context: BrokerContext) {
    this.context = context;
    this.backlogs = new Backlogs(context);
    this.task = new PeriodicTask(context, {
      name: "backlog-survey",
      round: () => this.survey(),
      next: () => undefined,
    });
  }

  /** Call when the broker becomes the leader. */
  reset(): void {
    this.legacyStart = 0;
    this.logStarts = [];
    this.limit = { now: 0, soon: 0 };
    this.approvedBefore = 0;
    this.overdue = [];
    this.endangered = [];
  }

  /** Call when it stops being the leader. */
  stop(): void {
    this.context.tasks?.forget(this.task);
  }

  /** The commit log offsets before which retention wants to delete, oldest first. */
  get starts(): readonly number[] {
    return [this.legacyStart, ...this.logStarts.map(({ before }) => before)];
  }

  /** Whether a limit deletes the entries before a commit log offset, even if their messages are unfinished. */
  isForced(before: number): boolean {
    return this.context.operation.expiresUnfinished || before <= this.limit.now;
  }

  /** Whether to copy what the queues need from the entries before a commit log offset. */
  isApproved(before: number): boolean {
    return before <= this.approvedBefore;
  }

  /** Withdraws the approval, because a backlog has grown since the survey. */
  reconsider(): void {
    this.approvedBefore = 0;
  }

  /** Parameters as for `Application.neededFrom`. */
  logExpires(starts: readonly number[], { bytes, oversizedBefore, soon }: RetentionOutlook): void {
    const { state, operation } = this.context;
    const base = state.firstCommitLogOffset;
    const offsetOf = (index: number): number => (index > 0 ? base + index : 0);
    this.logStarts = starts.map((index, at) => ({ before: base + index, bytes: bytes[at] as number }));
    this.limit = {
      now: offsetOf(oversizedBefore),
      soon: offsetOf(Math.max(soon.oversizedBefore, operation.expiresUnfinished ? soon.oldBefore : 0)),
    };
    if (!this.task.isRunning) this.task.run();
  }

  legacyExpires(before: number): void {
    const now = this.context.clock.monotonic();
    const isNew = before !== this.legacyStart;
    this.legacyStart = before;
    if (this.task.isRunning || (!isNew && now < this.nextLegacySurvey)) return;
    this.nextLegacySurvey = now + legacySurveyInterval;
    this.task.run();
  }

  private *survey(): Task<void> {
    try {
      const { soon } = this.limit;
      this.endangered =
        soon > this.context.state.expired ? (yield* this.backlogs.survey(soon, "dropped")).backlogs : [];
      if (!this.context.operation.expiresUnfinished) yield* this.decide();
    } catch (error) {
      // The index reports its own gaps, and retention asks again.
      if (!isIncomplete(error)) throw error;
    }
  }

  /** Approves all expired entries if that is worthwhile, or else the oldest part of them. */
  private *decide(): Task<void> {
    const { state } = this.context;
    const legacyBytes = Math.max(0, this.legacyStart - state.expired);
    const starts = [
      { before: this.legacyStart, bytes: legacyBytes },
      ...this.logStarts.map(({ before, bytes }) => ({ before, bytes: legacyBytes + bytes })),
    ].filter(({ before }) => before > state.expired && !this.isForced(before));
    const [oldest, newest] = [starts[0], starts.at(-1)];
    const { backlogs, copyBytes } = yield* this.backlogs.survey(newest?.before ?? state.expired);
    this.overdue = backlogs;
    this.needsUpgrade = state.format < 5 && copyBytes > 0;
    if (newest !== undefined && this.isWorthwhile(newest, copyBytes)) this.approvedBefore = newest.before;
    else if (oldest === undefined || oldest === newest) this.approvedBefore = 0;
    else {
      const part = yield* this.backlogs.survey(oldest.before);
      this.approvedBefore = this.isWorthwhile(oldest, part.copyBytes) ? oldest.before : 0;
    }
  }

  private isWorthwhile({ bytes }: Start, copyBytes: number): boolean {
    const { state, disk, releaseBytesMax } = this.context;
    if (state.format < 5) return copyBytes === 0;
    // The originals stay until their copies are complete, and consumers need space for their entries meanwhile.
    const fits = copyBytes <= Math.max(releaseBytesMax, disk.freeBytes / 2);
    return fits && copyBytes <= Math.max(state.capacity.smallBacklogBytes, bytes / 2);
  }
}
