import { millisecond, second } from "../../../../core/base/units.ts";
import { aboutMessage } from "../../../../core/broker/objects.ts";
import type { Sweep } from "../../../../core/broker/state/delayed-messages.ts";
import type { Postponement, Trim } from "../../../../core/broker/state/entries.ts";
import { aboutGroup } from "../describe.ts";
import { type Command, messageCommand } from "../model/commands.ts";
import { difference } from "../model/difference.ts";
import { countThatFits, type Message } from "../model/messages.ts";
import { placed } from "../model/placement.ts";
import type { MonitorContext } from "./context.ts";

/** The broker's longest intervals between checks for due messages, for expired ones, and for an unreadable one. */
const releaseInterval = 200 * millisecond;
const expiryInterval = second + releaseInterval;
const postponement = second + releaseInterval;

/** A legacy master keeps a delayed or half message in a system topic, with its destination in its properties. */
export function destinationOf(message: Message, base: number): Message {
  const { REAL_TOPIC: topic, REAL_QID: queue } = message.properties;
  return message.commitLogOffset < base && topic !== undefined
    ? { ...message, topic, queue: Number(queue) }
    : message;
}

/** The model of a leader's timed work: the release of delayed messages, and expiry. */
export class TimerModel {
  private readonly context: MonitorContext;
  /** The messages in the releases that are in flight. */
  private readonly proposed = new Set<number>();
  private releasesInFlight = 0;
  private releaseTicks = 0;
  /** The message for which `releaseTicks` counts. */
  private overdue: number | undefined;
  private expiryTicks = 0;
  private failures = 0;
  private indexFailures = 0;
  private ticks = 0;

  constructor(context: MonitorContext) {
    this.context = context;
  }

  /** As `LogObserver.unannounced`. */
  release(commands: readonly Command[]): (() => void) | string {
    const { history, releaseBytesMax } = this.context;
    const originals: Message[] = [];
    if (this.releasesInFlight === 0) this.proposed.clear();
    for (const command of commands) {
      const problem =
        command.kind === "postpone"
          ? this.checkPostponement(command.postponement)
          : this.checkRelease(command);
      if (problem !== undefined) return problem;
      const original = command.kind === "message" && history.messages.get(command.note.released ?? -1);
      if (original) originals.push(original);
    }
    if (countThatFits(originals, releaseBytesMax) < originals.length)
      return "a release exceeds its size limit";
    this.releasesInFlight += 1;
    this.releaseTicks = 0;
    return () => {
      this.releasesInFlight -= 1;
    };
  }

  private checkRelease(command: Command): string | undefined {
    if (command.kind !== "message") return "a release contains another kind of entry";
    const { history, log } = this.context;
    const { released = -1, sweep } = command.note;
    const { storedAt } = command.message;
    const original = history.messages.get(released);
    if (original === undefined) return `message ${released} is released, but was never stored`;
    const due = this.context.state().delayed.get(released) ?? 0;
    if (storedAt < due) return `message ${released} is released ${due - storedAt} ms early`;
    // The leader chose the message before reading it. A later entry may have scheduled one that is due first.
    const seen = log.positionAtRead.get(released) ?? Number.POSITIVE_INFINITY;
    if (sweep !== undefined && sweep.upTo > seen)
      return `the release of message ${released} covers the log up to ${sweep.upTo}, but was chosen at or before ${seen}`;
    const note = { released, ...(sweep && { sweep }) };
    const message = placed(this.context.state(), destinationOf(original, history.base), released);
    const expected = messageCommand({ ...message, storedAt }, note);
    return difference("release", command, expected) ?? this.checkOrder(released, sweep);
  }

  private checkPostponement({ message, sweep, due }: Postponement): string | undefined {
    const { log } = this.context;
    if (!log.failedAt.has(message)) return `message ${message} is postponed, but could be read`;
    const state = this.context.state();
    const copy = state.copies.get(message) ?? -1;
    const copied = this.context.history.messages.get(copy);
    // The copy of a deleted topic's message is not renewed, and leaves the log before the queues are trimmed.
    const isAbandoned =
      copied !== undefined && state.isOrphan(message, copied) && copy < this.context.logStart();
    if (due === undefined && Math.max(message, copy) >= state.expired && !isAbandoned)
      return `message ${message} is dropped, but has not expired`;
    return this.checkOrder(message, sweep);
  }

  /** A message that is overtaken would never be released. */
  private checkOrder(message: number, sweep: Sweep | undefined): string | undefined {
    const state = this.context.state();
    const due = state.delayed.get(message);
    if (sweep === undefined) return `the release of message ${message} has no position in the schedule`;
    this.proposed.add(message);
    // Another leader may have released it while this broker read it. The entry is then stale.
    if (due === undefined || sweep.sequence < state.sweeps || sweep.upTo < state.lastCopy) return undefined;
    const isExcused = (at: number): boolean =>
      this.isLost(at) || (state.scheduledBy.get(at) ?? 0) > sweep.upTo;
    if (isExcused(message)) return undefined;
    for (const [other, otherDue] of state.delayed) {
      const isEarlier = (otherDue - due || other - message) < 0;
      if (isEarlier && !this.proposed.has(other) && !isExcused(other))
        return `message ${message} overtakes message ${other}, which was due first`;
    }
    return undefined;
  }

  /** Whether retention has deleted the entry that scheduled a message. */
  private isLost(message: number): boolean {
    const { state, logStart } = this.context;
    return (state().scheduledBy.get(message) ?? Number.POSITIVE_INFINITY) < logStart();
  }

  /** @param start where the log starts. */
  private expire(before: number, start: number): (() => void) | string {
    this.expiryTicks = 0;
    if (before > Math.max(start, this.context.state().expired))
      return `the messages before ${before} expire, but the log starts at ${start}`;
    return this.busy();
  }

  get isBusy(): boolean {
    return this.releasesInFlight > 0;
  }

  /** Counts an append of other timed work, for which releases wait. @returns what to call when it has ended. */
  busy(): () => void {
    this.releaseTicks = 0;
    this.releasesInFlight += 1;
    return () => {
      this.releasesInFlight -= 1;
    };
  }

  trim({ before, lost }: Trim, start: number): (() => void) | string {
    const { delayed, scheduledBy, expired } = this.context.state();
    const waiting = [...delayed.keys()].filter((at) => (scheduledBy.get(at) ?? before) < before).length;
    // A broker that joined later may not know them all.
    if (before > expired && (lost ?? 0) > waiting)
      return `${lost} delayed messages are counted as lost, but ${waiting} are`;
    return this.expire(before, start);
  }

  /** A leader that would sleep too long is usually saved by a later message, so the delay itself is seldom seen. */
  checkNextDue(nextDue: number | undefined): void {
    const { context } = this;
    if (nextDue === undefined || !context.isServing()) return;
    for (const [at, due] of context.state().delayed)
      if (due < nextDue && !this.isLost(at))
        return context.fail(
          "broker-progress",
          [aboutMessage(at)],
          `the delayed message is due at ${due}, but the leader expects none before ${nextDue}`,
        );
  }

  /** @param start where the log is known to start. */
  tick(start: number): void {
    const { context } = this;
    const { log } = context;
    if (!context.isServing()) {
      this.releaseTicks = 0;
      this.expiryTicks = 0;
      return;
    }
    const [state, now] = [context.state(), context.nowMs()];
    const due = [...state.delayed].filter(([at, time]) => time <= now && !this.isLost(at)).map(([at]) => at);
    const overdue = due.find((at) => !log.failedAt.has(at)) ?? due[0];
    const isBusy = this.releasesInFlight > 0 || log.reads > 0 || log.hasIndexFailedSince(this.indexFailures);
    // A query that failed is repeated at the broker's own intervals.
    if (++this.ticks % context.ticksFor(expiryInterval) === 0) this.indexFailures = log.failures;
    const wasPostponed = due.some((at) => log.hasFailedSince(this.failures, at));
    this.failures = log.failures;
    this.releaseTicks = overdue !== this.overdue || isBusy || wasPostponed ? 0 : this.releaseTicks + 1;
    this.overdue = overdue;
    if (
      overdue !== undefined &&
      this.releaseTicks > context.ticksFor(log.failedAt.has(overdue) ? postponement : releaseInterval)
    )
      context.fail(
        "broker-progress",
        [aboutMessage(overdue)],
        "the delayed message is due, but is not released",
      );
    this.expiryTicks =
      start <= state.expired ? 0 : this.expiryTicks + Number(!isBusy && overdue === undefined);
    // A check is skipped while a release is in flight.
    if (this.expiryTicks > 3 * context.ticksFor(expiryInterval))
      context.fail(
        "broker-progress",
        [aboutGroup],
        `the log starts at ${start}, but the queues keep the messages from ${state.expired}`,
      );
  }
}
