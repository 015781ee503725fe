import { concatBytes } from "../base/bytes.ts";
import type { Micros } from "../base/units.ts";
import { millisecond } from "../base/units.ts";
import type { Timer } from "../io/clock.ts";
import type { WireConnection } from "../io/wire.ts";
import { requests, responseCodes, retryTopicOf } from "./codes.ts";
import type { BrokerContext } from "./context.ts";
import { notLeader, tooManyTopics } from "./context.ts";
import { retriesMax } from "./delay.ts";
import type { Delivery, Receipt } from "./deliveries.ts";
import { receiptEntry, takeEntry, takenOf } from "./entries.ts";
import type { Filter } from "./filter.ts";
import { filterOf, matches } from "./filter.ts";
import { decodeMessage, withOffsets } from "./message.ts";
import { aboutSubscription } from "./objects.ts";
import { PopSizes } from "./pop-sizes.ts";
import { PopSurplus } from "./pop-surplus.ts";
import type { Fields, RemotingCommand } from "./remoting.ts";
import type { RemotingResponse, Reply } from "./remoting-server.ts";
import { outcomeUnknown } from "./remoting-server.ts";
import type { Sends } from "./sends.ts";

interface PendingPop {
  readonly connection: WireConnection;
  readonly group: string;
  readonly topic: string;
  readonly countMax: number;
  readonly invisibleMs: number;
  readonly filter: Filter;
  readonly until: Micros;
  readonly reply: Reply;
}

const waitMax: Micros = 60_000 * millisecond;
/** How often waiting pops are retried, because a message's invisible time may have expired. */
const pollInterval: Micros = 100 * millisecond;
const receiptText = ({ queue, offset, attempt }: Delivery): string => `${queue}:${offset}:${attempt}`;

/** @param text `QUEUE:OFFSET:ATTEMPT`. */
export function receiptOf({ consumerGroup: group = "", topic = "", extraInfo = "" }: Fields): Receipt {
  const [queue = -1, offset = -1, attempt = -1] = extraInfo.split(":").map(Number);
  return { group, topic, queue, offset, attempt };
}

/** Delivers messages to pop consumers, which acknowledge each message. */
export class Pops {
  private readonly context: BrokerContext;
  private readonly sends: Sends;
  private readonly waiting = new Set<PendingPop>();
  private readonly sizes = new PopSizes();
  private readonly surplus = new PopSurplus();
  private pollTimer: Timer | undefined;
  private isOpen = false;

  constructor(context: BrokerContext, sends: Sends) {
    this.context = context;
    this.sends = sends;
  }

  private get now(): number {
    return Math.floor(this.context.clock.wall() / millisecond);
  }

  handle(connection: WireConnection, { code, fields }: RemotingCommand, reply: Reply): void {
    const {
      consumerGroup: group = "",
      topic = "",
      maxMsgNums,
      invisibleTime,
      pollTime,
      exp,
      expType,
    } = fields;
    const invisibleMs = Number(invisibleTime);
    if (code !== requests.popMessage)
      return this.settleOrExtend(
        receiptOf(fields),
        code === requests.ackMessage ? undefined : this.now + invisibleMs,
        reply,
      );
    if (!this.context.state.topics.has(topic))
      return reply({ code: responseCodes.noTopic, remark: `topic ${topic} does not exist` });
    const filter = filterOf(exp, expType);
    if (filter === undefined)
      return reply({
        code: responseCodes.illegalMessage,
        remark: "only tag filters are supported, as in TAG1 || TAG2",
      });
    if (!this.context.state.admitsTopic(retryTopicOf(group))) return reply(tooManyTopics);
    const one: PendingPop = {
      connection,
      group,
      topic,
      countMax: Math.max(1, Number(maxMsgNums) || 1),
      invisibleMs,
      filter,
      until: this.context.clock.monotonic() + Math.min(waitMax, (Number(pollTime) || 0) * millisecond),
      reply,
    };
    if (!this.serve(one)) this.wait(one);
  }

  private settleOrExtend(
    receipt: Receipt,
    until: number | undefined,
    reply: (answer: RemotingResponse) => void,
  ): void {
    const entry = receiptEntry({ ...receipt, ...(until === undefined ? {} : { until }) });
    this.context.log.append([entry], (refusal, [applied]) => {
      const counted = applied?.outcome?.[0] === 1;
      // The next message of its message group can now be delivered.
      if (counted) this.arrived(receipt.topic);
      const stale = {
        code: responseCodes.staleReceipt,
        remark: "the receipt is stale: the message was redelivered or already acknowledged",
      };
      const failure =
        applied?.outcome === undefined ? outcomeUnknown("its result is no longer known") : stale;
      reply(refusal ?? (counted ? {} : failure));
    });
  }

  /** @returns false if no message is available. */
  private serve(one: PendingPop): boolean {
    const { now } = this;
    const { state, log } = this.context;
    const { group, topic, invisibleMs, reply, filter } = one;
    const countMax = Math.min(one.countMax, this.sizes.countMax(group, topic));
    // Serve the surplus first, because a take would count another attempt for these messages.
    const surplus = this.surplus.claim(group, topic, countMax);
    if (surplus.length > 0) {
      this.serveSurplus(one, surplus);
      return true;
    }
    if (!state.deliveries.hasAvailable(group, topic, now, state.queuesOf(topic))) return false;
    const tags = filter.hashes === undefined ? {} : { tags: filter.hashes };
    const take = { group, topic, countMax, now, invisibleMs, ...tags };
    log.append(
      [takeEntry(take)],
      reply.guard((refusal, [applied]) => {
        if (refusal !== undefined) return reply(refusal);
        if (applied?.outcome === undefined)
          return reply(outcomeUnknown("the result of the pop is no longer known"));
        this.read(one, takenOf(applied.outcome));
      }),
    );
    return true;
  }

  /** Extends the receipts of an earlier take for this consumer, and delivers those that are still valid. */
  private serveSurplus(one: PendingPop, surplus: readonly Delivery[]): void {
    const { group, topic, reply } = one;
    const until = this.now + one.invisibleMs;
    this.context.log.append(
      surplus.map(({ queue, offset, attempt }) =>
        receiptEntry({ group, topic, queue, offset, attempt, until }),
      ),
      reply.guard((refusal, applied) => {
        if (refusal === undefined)
          return this.read(
            one,
            surplus.filter((_, at) => applied[at]?.outcome?.[0] === 1),
          );
        if (this.isOpen) this.surplus.add(group, topic, surplus);
        reply(refusal);
      }),
    );
  }

  private read(one: PendingPop, taken: readonly Delivery[]): void {
    const { state, log } = this.context;
    const { group, topic } = one;
    const { responseBytesMax } = state.capacity;
    if (taken.length > 0)
      this.context.events?.emit({
        action: taken.some(({ attempt }) => attempt > 1) ? "redelivers messages of" : "takes messages for",
        about: [aboutSubscription(group, topic)],
        values: { receipts: taken.map(receiptText).join(" "), invisibleMs: one.invisibleMs },
      });
    const commitLogOffsets = taken.map(
      ({ queue, offset }) => state.queue(topic, queue).at(offset)?.commitLogOffset ?? -1,
    );
    log.readFor(one.reply, commitLogOffsets, responseBytesMax, (messages) => {
      this.sizes.record(group, topic, { taken: taken.length, fitted: messages.length });
      // Make the messages that did not fit available to the next pop immediately, even under a new leader.
      const surplus = taken.slice(messages.length);
      if (this.isOpen) this.surplus.add(group, topic, surplus);
      for (const { queue, offset, attempt } of surplus)
        this.settleOrExtend({ group, topic, queue, offset, attempt }, this.now, () => undefined);
      const delivered: { readonly receipt: string; readonly message: Uint8Array }[] = [];
      for (const [at, delivery] of taken.entries()) {
        const message = messages[at];
        // An unreadable message is redelivered once its invisible time expires.
        if (message === undefined) continue;
        const encoded = withOffsets(message, delivery.offset, commitLogOffsets[at] ?? -1);
        if (this.shouldDeliver(one, delivery, encoded))
          delivered.push({ receipt: receiptText(delivery), message: encoded });
      }
      // Another consumer got there first, or nothing matched the filter.
      if (delivered.length === 0) return this.wait(one);
      this.context.deliveryRate.add(delivered.length);
      one.reply({
        fields: { receipts: delivered.map(({ receipt }) => receipt).join(" ") },
        body: concatBytes(delivered.map(({ message }) => message)),
      });
    });
  }

  /**
   * Settles the messages that this consumer must not receive: those whose tag matches only by hash, and those
   * out of retries.
   */
  private shouldDeliver(
    { group, topic, filter }: PendingPop,
    delivery: Delivery,
    message: Uint8Array,
  ): boolean {
    const { queue, offset, attempt } = delivery;
    const receipt = { group, topic, queue, offset, attempt };
    // The message is either settled or redelivered, so the response does not matter.
    const ignoreResponse = (): void => undefined;
    if (!matches(filter, message)) {
      this.settleOrExtend(receipt, undefined, ignoreResponse);
      return false;
    }
    if (attempt <= retriesMax + 1) return true;
    // A message that cannot become a dead letter is still delivered, or it would block its message group
    // forever.
    return this.sends.sendToDeadLetter(decodeMessage(message), receipt, ignoreResponse) !== undefined;
  }

  private wait(one: PendingPop): void {
    if (!this.isOpen) return one.reply(notLeader);
    this.waiting.add(one);
    this.pollTimer ??= this.context.clock.at(this.context.clock.monotonic() + pollInterval, () => {
      this.pollTimer = undefined;
      this.poll();
    });
  }

  private poll(): void {
    const now = this.context.clock.monotonic();
    for (const one of [...this.waiting]) {
      this.waiting.delete(one);
      one.reply.guard(() => {
        if (this.serve(one)) return;
        if (now < one.until) this.wait(one);
        else one.reply({ code: responseCodes.pullNotFound, remark: "no message is available" });
      })();
    }
  }

  /** Wakes one waiting pop of each consumer group. */
  arrived(topic: string): void {
    const groups = new Set<string>();
    for (const one of this.waiting) {
      if (one.topic !== topic || groups.has(one.group)) continue;
      groups.add(one.group);
      this.waiting.delete(one);
      this.context.clock.soon(
        one.reply.guard(() => {
          if (!this.serve(one)) this.wait(one);
        }),
      );
    }
  }

  gone(connection: WireConnection): void {
    for (const one of this.waiting) if (one.connection === connection) this.waiting.delete(one);
  }

  open(): void {
    this.isOpen = true;
  }

  /** Fails all waiting pops, so that their clients go to the new leader. */
  close(): void {
    this.isOpen = false;
    this.surplus.clear();
    this.pollTimer?.cancel();
    this.pollTimer = undefined;
    for (const { reply } of this.waiting) reply(notLeader);
    this.waiting.clear();
  }
}
