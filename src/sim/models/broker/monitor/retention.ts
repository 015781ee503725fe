import { second } from "../../../../core/base/units.ts";
import { aboutMessage } from "../../../../core/broker/objects.ts";
import type { Trim } from "../../../../core/broker/state/entries.ts";
import { aboutGroup } from "../describe.ts";
import type { Command } from "../model/commands.ts";
import { difference } from "../model/difference.ts";
import { countThatFits, type Message } from "../model/messages.ts";
import { locationOf, retained } from "../model/state.ts";
import { groupsOf, undeliveredFrom } from "../model/unfinished.ts";
import type { MonitorContext } from "./context.ts";
import type { AppendResult } from "./log-tap.ts";
import { destinationOf } from "./timers.ts";

/** Retention asks on Raft's clock, which is not sped up. */
const retentionCheckTicks = 20;
/** After this time a broker may copy a copy, however little the log has grown. */
const recopyInterval = 600 * second;
/** The broker looks at the backlogs in a legacy master's files this often. */
const surveyInterval = 10 * second;
/** More than a copy takes beside the body and the properties of its message. */
const copyOverheadBytes = 512;

interface Waiting {
  readonly id: number;
  readonly location: number;
}

/**
 * Checks that retention deletes no waiting message, and without a limit no unfinished one, and that a few such messages
 * do not stop retention.
 */
export class MessageRetentionModel {
  private readonly context: MonitorContext;
  /** The commit log offsets at which retention would let the log start. */
  private starts: readonly number[] = [];
  /** The highest of those so far. */
  private wanted = 0;
  /** The size limit has deleted, or would delete, the entries before this one. */
  private oversizedBefore = 0;
  /** For each of them, the popped messages that were invisible when retention first asked. */
  private readonly invisible = new Map<number, readonly object[]>();
  /** The messages that this process has copied since a time, and the bytes of those that it has copied again. */
  private copied = { ids: new Set<number>(), since: 0, repeatedBytes: 0 };
  private held = { start: 0, ticks: 0, failures: 0 };

  constructor(context: MonitorContext) {
    this.context = context;
  }

  private original(id: number): Message | undefined {
    const { history } = this.context;
    const message = history.messages.get(id);
    return message && destinationOf(message, history.base);
  }

  /** The delayed and half messages of topics that still exist. */
  private waiting(): readonly Waiting[] {
    const state = this.context.state();
    return [
      ...[...state.delayed.keys()].map((id) => ({ id, location: state.copies.get(id) ?? id })),
      ...[...state.transactions.pending].map(([id, { copy = id }]) => ({ id, location: copy })),
    ].filter(
      ({ id, location }) => location >= state.expired && !state.isOrphan(id, this.original(id) as Message),
    );
  }

  /** @param now only those that are invisible at this time. */
  private popped(now = this.context.nowMs()): readonly (Waiting & { readonly delivery: object })[] {
    const state = this.context.state();
    return [...state.subscriptions.values()].flatMap(({ group, topic, open }) =>
      open.flatMap((delivery) => {
        const isWanted = now < 0 || (delivery.stage === undefined && delivery.until > now);
        const found = isWanted && state.poppable({ group, topic, ...delivery });
        return found ? [{ id: found.message.commitLogOffset, location: found.location, delivery }] : [];
      }),
    );
  }

  private isForced(start: number): boolean {
    return this.context.expiresUnfinished || start <= this.oversizedBefore;
  }

  private queued(): readonly Waiting[] {
    return [...this.context.state().queues.values()]
      .flatMap(retained)
      .map((queued) => ({ id: queued.message.commitLogOffset, location: locationOf(queued) }));
  }

  asked(starts: readonly number[], needed: number, oversizedBefore: number): void {
    const { context, invisible } = this;
    this.oversizedBefore = Math.max(this.oversizedBefore, oversizedBefore);
    this.starts = starts.filter((start) => start > needed);
    this.wanted = Math.max(this.wanted, ...starts);
    for (const start of this.starts)
      if (!invisible.has(start))
        invisible.set(
          start,
          this.popped().map(({ delivery }) => delivery),
        );
    const start = starts.findLast((offset) => offset <= needed);
    if (start === undefined) return;
    const retries = this.popped().filter(({ delivery }) => invisible.get(start)?.includes(delivery));
    this.checkKept(retries, context.logStart(), start);
    // From format 5, the queues have been trimmed already, and the model has refused any trim that loses a message.
    if (context.state().format >= 5 && !this.isForced(start) && !context.isRetentionUnmonitored) {
      const from = Math.max(context.logStart(), this.oversizedBefore);
      this.checkKept([...this.queued(), ...this.popped(-1)], from, start);
    }
  }

  private checkKept(waiting: readonly Waiting[], from: number, before: number): void {
    const lost = waiting.find(({ location }) => location >= from && location < before);
    if (lost !== undefined)
      this.context.fail(
        "broker-entry",
        [aboutMessage(lost.id)],
        `retention deletes the entries before ${before}, but a message waits in ${lost.location}`,
      );
  }

  /** Called for an entry that expires messages, or deletes a legacy master's files. */
  expires(before: number): void {
    this.checkKept(this.waiting(), 0, before);
  }

  /** @returns why the queues should not be trimmed ahead of the log. */
  problemOfEarlyTrim({ before, queues, lost }: Trim, legacyStart: number): string | undefined {
    const state = this.context.state();
    if (state.format < 5 || lost !== undefined)
      return "the queues are trimmed before the log, in an older format";
    if (before > Math.max(this.wanted, legacyStart)) return `the messages before ${before} have not expired`;
    if (this.context.isRetentionUnmonitored) return undefined;
    const unread = queues.find(({ topic, queue }) => {
      const { first, all } = state.queue(topic, queue);
      // A group that was deleted a moment ago may have finished it.
      return first < all.length && !this.isSystemTopic(topic) && !this.hasHadGroup(topic);
    });
    return unread && `the messages of ${unread.topic} expire, although it has no consumer group yet`;
  }

  private isSystemTopic(topic: string): boolean {
    return (
      /^(SCHEDULE_TOPIC_XXXX$|rmq_sys_)/i.test(topic) || this.context.messaging.systemTopics.includes(topic)
    );
  }

  private hasHadGroup(topic: string): boolean {
    const { history, state } = this.context;
    if ([state(), history.initialModel()].some((model) => groupsOf(model, topic).length > 0)) return true;
    return [...history.entries.values()].some(
      ({ command }) =>
        (command.kind === "take" && command.take.topic === topic) ||
        (command.kind === "offsets" && command.offsets.some((one) => one.topic === topic)) ||
        (command.kind === "reset" && command.reset.offsets.some((one) => one.topic === topic)),
    );
  }

  /** @returns why these copies should not be appended. */
  problemOfCopies(commands: readonly Command[], legacyStart: number): string | undefined {
    const { releaseBytesMax, history } = this.context;
    const copies: Message[] = [];
    for (const command of commands) {
      if (command.kind !== "message" || command.note.carries === undefined)
        return "another entry is among the copies";
      const { id, kind } = command.note.carries;
      if (id >= Math.max(this.wanted, legacyStart))
        return `message ${id} is carried forward, but has not expired`;
      if (kind === "queued" && this.context.state().format < 5)
        return "a queued message is copied before format 5";
      const offsets = { queueOffset: 0, commitLogOffset: 0 };
      const original = kind === "delayed" || kind === "half" ? this.original(id) : history.messages.get(id);
      const problem = difference("copy", { ...command.message, ...offsets }, { ...original, ...offsets });
      if (problem !== undefined) return problem;
      copies.push(command.message);
    }
    this.held.ticks = 0;
    return countThatFits(copies, releaseBytesMax) < copies.length
      ? "the copies exceed their size limit"
      : undefined;
  }

  /** Checks that copies of copies do not outgrow the other entries. @returns what to call with their result. */
  copying(
    commands: readonly Command[],
    legacyStart: number,
    done: () => void,
  ): (result: AppendResult) => void {
    const { history, monotonic, fail, state } = this.context;
    // Without a limit, a message is copied once in each retention period.
    const isByAge = [legacyStart, this.wanted].some(
      (start) => start > state().expired && !this.isForced(start),
    );
    return (result) => {
      done();
      if ("failure" in result || isByAge) return;
      if (monotonic() >= this.copied.since + recopyInterval)
        this.copied = { ids: new Set(), since: monotonic(), repeatedBytes: 0 };
      const { copied } = this;
      for (const command of commands.filter((command) => command.kind === "message")) {
        const id = command.note.carries?.id ?? -1;
        if (copied.ids.has(id)) copied.repeatedBytes += command.message.body.length;
        copied.ids.add(id);
      }
      let otherBytes = -copied.repeatedBytes;
      for (const { body } of history.entries.values()) otherBytes += body.length;
      if (copied.repeatedBytes > otherBytes)
        fail(
          "broker-entry",
          [aboutGroup],
          `${copied.repeatedBytes} bytes are copied again for ${otherBytes} bytes of other entries`,
        );
    };
  }

  /** The most that the broker can estimate for the copies of the queued messages before an offset. */
  private backlogBytesBefore(start: number): number {
    const state = this.context.state();
    const largest = new Map<string, number>();
    for (const { topic, body, properties } of this.context.history.messages.values()) {
      const bytes = body.length + 3 * JSON.stringify(properties).length + copyOverheadBytes;
      largest.set(topic, Math.max(bytes, largest.get(topic) ?? 0));
    }
    let bytes = 0;
    for (const queue of state.queues.values()) {
      const { topic, first, all } = queue;
      const groups = groupsOf(state, topic);
      const isWhole = topic.startsWith("%DLQ%") || (groups.length === 0 && !this.isSystemTopic(topic));
      const from = isWhole ? first : Math.min(...groups.map((group) => undeliveredFrom(state, group, queue)));
      const count = all.slice(from).filter(({ message }) => message.commitLogOffset < start).length;
      bytes += count * (largest.get(topic) ?? 0);
    }
    return bytes;
  }

  /**
   * Whether the broker may put off deleting the entries before an offset: it cannot copy, would copy a copy, or would
   * copy much.
   */
  private mayHold(start: number): boolean {
    const { format } = this.context.state();
    const smallBytes = format < 5 ? 0 : this.context.history.capacity.smallBacklogBytes;
    if (!this.isForced(start) && this.backlogBytesBefore(start) > smallBytes) return true;
    for (const [index, { command }] of this.context.history.entries)
      if (command.kind === "message" && command.note.carries !== undefined)
        return this.context.history.base + index < start;
    return false;
  }

  /** @param legacyStart the commit log offset before which a legacy master's messages have expired. */
  tick(legacyStart: number, isBusy: boolean): void {
    const { context, held } = this;
    const { failures, reads } = context.log;
    if (!context.isServing()) this.starts = [];
    const start = legacyStart > context.state().expired ? legacyStart : (this.starts[0] ?? 0);
    const isHeld = start > 0 && start === held.start && failures === held.failures && context.isServing();
    this.held = { start, failures, ticks: isHeld ? held.ticks + Number(!isBusy && reads === 0) : 0 };
    if (isHeld && this.mayHold(start)) this.held.ticks = 0;
    const surveyTicks = start === legacyStart && !this.isForced(start) ? context.ticksFor(surveyInterval) : 0;
    if (this.held.ticks > 4 * context.ticksFor(second) + retentionCheckTicks + surveyTicks)
      context.fail(
        "broker-progress",
        [aboutGroup],
        `the messages before ${start} have expired, but are kept`,
      );
  }
}
