import { second } from "../../../../core/base/units.ts";
import { aboutMessage } from "../../../../core/broker/objects.ts";
import { aboutGroup } from "../describe.ts";
import type { Command } from "../model/commands.ts";
import { difference } from "../model/difference.ts";
import { countThatFits, type Message } from "../model/messages.ts";
import type { MonitorContext } from "./context.ts";
import type { AppendResult } from "./log-tap.ts";
import { destinationOf } from "./timers.ts";

/** Retention asks on Raft's clock, which is not sped up. */
const retentionCheckTicks = 20;
/** After this time a broker may copy a copy, however little the log has grown. */
const recopyInterval = 600 * second;

interface Waiting {
  readonly id: number;
  readonly location: number;
}

/** Checks that retention deletes no waiting message, and that waiting messages do not stop retention. */
export class MessageRetentionModel {
  private readonly context: MonitorContext;
  /** The commit log offsets at which retention would let the log start. */
  private starts: readonly number[] = [];
  /** The highest of those so far. */
  private wanted = 0;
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

  private popped(): readonly (Waiting & { readonly delivery: object })[] {
    const state = this.context.state();
    return [...state.subscriptions.values()].flatMap(({ group, topic, open }) =>
      open.flatMap((delivery) => {
        const found = delivery.until > this.context.nowMs() && state.poppable({ group, topic, ...delivery });
        return found ? [{ id: found.message.commitLogOffset, location: found.location, delivery }] : [];
      }),
    );
  }

  asked(starts: readonly number[], needed: number): void {
    const { context, invisible } = this;
    this.starts = starts.filter((start) => start > needed);
    this.wanted = Math.max(this.wanted, ...starts);
    for (const start of this.starts)
      if (!invisible.has(start))
        invisible.set(
          start,
          this.popped().map(({ delivery }) => delivery),
        );
    const start = starts.findLast((offset) => offset <= needed);
    if (start === undefined || context.state().format < 3) return;
    const retries = this.popped().filter(({ delivery }) => invisible.get(start)?.includes(delivery));
    this.checkKept(retries, context.logStart(), start);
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

  /** @returns why these copies should not be appended. */
  problemOfCopies(commands: readonly Command[], legacyStart: number): string | undefined {
    const { releaseBytesMax, history } = this.context;
    const copies: Message[] = [];
    if (this.context.state().format < 3) return "a message is carried forward before format 3";
    for (const command of commands) {
      if (command.kind !== "message" || command.note.carries === undefined)
        return "another entry is among the copies";
      const { id, kind } = command.note.carries;
      if (id >= Math.max(this.wanted, legacyStart))
        return `message ${id} is carried forward, but has not expired`;
      const offsets = { queueOffset: 0, commitLogOffset: 0 };
      const original = kind === "delayed" ? this.original(id) : history.messages.get(id);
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
  copying(commands: readonly Command[], done: () => void): (result: AppendResult) => void {
    const { history, monotonic, fail } = this.context;
    return (result) => {
      done();
      if ("failure" in result) return;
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

  /** Whether the broker may put off deleting the entries before an offset: it cannot copy, or would copy a copy. */
  private mayHold(start: number): boolean {
    const { format, subscriptions } = this.context.state();
    const inFlight = [...subscriptions.values()].flatMap(({ open }) => open);
    if (format < 3) return inFlight.length > 0 || this.waiting().some(({ location }) => location < start);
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
    if (this.held.ticks > 4 * context.ticksFor(second) + retentionCheckTicks)
      context.fail(
        "broker-progress",
        [aboutGroup],
        `the messages before ${start} have expired, but are kept`,
      );
  }
}
