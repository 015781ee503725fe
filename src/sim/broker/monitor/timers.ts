import { millisecond, second } from "../../../core/base/units.ts";
import { aboutMessage } from "../../../core/broker/objects.ts";
import { aboutGroup } from "../describe.ts";
import type { Command } from "../model/commands.ts";
import { messageCommand } from "../model/commands.ts";
import { difference } from "../model/difference.ts";
import type { Message } from "../model/messages.ts";
import { countThatFits } from "../model/messages.ts";
import type { MonitorContext } from "./context.ts";

/** The broker's longest intervals between checks for due messages, for expired ones, and for an unreadable one. */
const releaseInterval = 200 * millisecond;
const expiryInterval = second + releaseInterval;
const postponement = second + releaseInterval;

/** A legacy master keeps a delayed message in a system topic, with its destination in its properties. */
function destinationOf(message: Message, base: number): Message {
  const { REAL_TOPIC: topic, REAL_QID: queue } = message.properties;
  return message.commitLogOffset < base && topic !== undefined
    ? { ...message, topic, queue: Number(queue) }
    : message;
}

/** The model of a leader's timed work: the release of delayed messages, and expiry. */
export class TimerModel {
  private readonly context: MonitorContext;
  private readonly dues: ReadonlyMap<number, number>;
  private releasesInFlight = 0;
  private releaseTicks = 0;
  /** The message for which `releaseTicks` counts. */
  private overdue: number | undefined;
  private expiryTicks = 0;
  private failures = 0;

  constructor(context: MonitorContext) {
    this.context = context;
    this.dues = context.history.initialModel().delayed;
  }

  private dueOf(commitLogOffset: number): number | undefined {
    const { entries, base } = this.context.history;
    const command = entries.get(commitLogOffset - base)?.command;
    return command?.kind === "message" ? command.note.due : this.dues.get(commitLogOffset);
  }

  /** As `LogObserver.unannounced`. */
  release(commands: readonly Command[]): (() => void) | string {
    const { history, log, releaseBytesMax } = this.context;
    const originals: Message[] = [];
    const ahead = new Map(this.context.state().delayed);
    for (const command of commands) {
      if (command.kind !== "message") return "a release contains another kind of entry";
      const {
        note: { released = -1 },
        message: { storedAt },
      } = command;
      const [original, due] = [history.messages.get(released), this.dueOf(released)];
      if (original === undefined || due === undefined)
        return `message ${released} is released, but was not delayed`;
      if (storedAt < due) return `message ${released} is released ${due - storedAt} ms early`;
      const expected = messageCommand({ ...destinationOf(original, history.base), storedAt }, { released });
      const problem = difference("release", command, expected);
      if (problem !== undefined) return problem;
      ahead.delete(released);
      for (const [other, otherDue] of log.failedAt.has(released) ? [] : ahead)
        if (other < released && otherDue <= due && !log.failedAt.has(other))
          return `message ${released} overtakes message ${other}, which was due first`;
      originals.push(original);
    }
    if (countThatFits(originals, releaseBytesMax) < originals.length)
      return "a release exceeds its size limit";
    this.releasesInFlight += 1;
    this.releaseTicks = 0;
    return () => {
      this.releasesInFlight -= 1;
    };
  }

  expire(before: number): (() => void) | string {
    this.expiryTicks = 0;
    const { start } = this.context.log;
    return before <= start
      ? () => undefined
      : `the messages before ${before} expire, but the log starts at ${start}`;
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
    const due = [...state.delayed].filter(([, time]) => time <= now).map(([at]) => at);
    const overdue = due.find((at) => !log.failedAt.has(at)) ?? due[0];
    const isBusy = this.releasesInFlight > 0 || log.reads > 0;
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
