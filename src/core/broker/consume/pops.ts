import type { Task } from "../../base/task.ts";
import { type Micros, millisecond } from "../../base/units.ts";
import type { Timer } from "../../io/clock.ts";
import type { WireConnection } from "../../io/wire.ts";
import { needsToRead } from "../access/needs.ts";
import { type BrokerContext, noTopic, notLeader, tooManyTopics } from "../context.ts";
import { type Located, orElse } from "../index/message-index.ts";
import { aboutSubscription } from "../objects.ts";
import type { Sends } from "../produce/sends.ts";
import { deadLetterTopicOf, requests, responseCodes, retryTopicOf } from "../protocol/codes.ts";
import { decodeMessage, encodeMessage, joinMessages, type OutgoingMessage } from "../protocol/message.ts";
import type { Fields, RemotingCommand } from "../protocol/remoting.ts";
import { outcomeUnknown, type RemotingResponse, type Reply } from "../protocol/remoting-server.ts";
import type { Receipt } from "../state/deliveries.ts";
import {
  acknowledgementsEntry,
  type ReceiptChange,
  receiptEntry,
  takeEntry,
  takenOf,
} from "../state/entries.ts";
import type { Delivery } from "../state/open-deliveries.ts";
import { retains } from "../state/queues.ts";
import { countAccepted, type Take } from "../state/takes.ts";
import { respondAfter } from "../steps.ts";
import { everything, type Filter, filterOf, matches } from "./filter.ts";
import { hasUntakenMessages, planTake } from "./pop-planner.ts";
import { PopSizes, popMessagesMax } from "./pop-sizes.ts";
import { PopSurplus } from "./pop-surplus.ts";
import { receiptFor, receiptOf, receiptText } from "./receipts.ts";
import type { RetryExchange } from "./retry-exchange.ts";

interface PendingPop {
  readonly connection: WireConnection;
  readonly group: string;
  readonly topic: string;
  readonly countMax: number;
  /** A larger message is delivered alone. */
  readonly bytesMax: number;
  readonly invisibleMs: number;
  readonly filter: Filter;
  /** Takes precedence over the `retryMaxTimes` of its group. */
  readonly retriesMax: number | undefined;
  readonly until: Micros;
  readonly reply: Reply;
  /** Its last take skipped messages and delivered none. It waits for the next poll, so that skips share entries. */
  hasSkipped?: boolean;
  /** By which its client can withdraw it. */
  readonly id: string | undefined;
  /** A position of the state at which its group had no message to take and none in flight. */
  idlePosition: number | undefined;
}

/** What the leader remembers about a group's takes of a topic. */
interface Turns {
  /** Each take starts one queue after the previous one, so that a backlog in one queue starves no other. */
  firstQueue: number;
  /** The most messages that the takes in flight deliver. A new take must look past them. */
  claimed: number;
  /** The messages that they are expected to deliver. Another take would only compete for these. */
  expected: number;
  /** Whether the last take went mostly to retries. The next one prefers new messages, so that retries starve none. */
  hasRetried: boolean;
  /** Whether the empty take that gives the group its progress is in flight. */
  isRegistering?: boolean;
}

const plannedMax = 1_024;
const subscriptionsMax = 65_536;
const waitMax: Micros = 60_000 * millisecond;
/** How often waiting pops are retried, because a message's invisible time may have expired. */
const pollInterval: Micros = 100 * millisecond;
const noMessage = { code: responseCodes.pullNotFound, remark: "no message is available" };

/** Delivers messages to pop consumers, which acknowledge each message. */
export class Pops {
  private readonly context: BrokerContext;
  private readonly sends: Sends;
  private readonly retries: RetryExchange;
  /** By topic. No set is empty. */
  private readonly waiting = new Map<string, Set<PendingPop>>();
  /** A pop that was being served when its connection closed must not wait again. */
  private readonly closedConnections = new WeakSet<WireConnection>();
  private readonly sizes = new PopSizes();
  private readonly surplus = new PopSurplus();
  private readonly turns = new Map<string, Turns>();
  /** Counts the events that may make a message available. */
  private changes = 0;
  private pollTimer: Timer | undefined;
  private isOpen = false;

  constructor(context: BrokerContext, sends: Sends, retries: RetryExchange) {
    this.context = context;
    this.sends = sends;
    this.retries = retries;
    retries.adopted = (topic, group) => this.arrived(topic, group);
  }

  private get now(): number {
    return Math.floor(this.context.clock.wall() / millisecond);
  }

  handle(connection: WireConnection, { code, fields }: RemotingCommand, reply: Reply): void {
    const {
      consumerGroup: group = "",
      topic = "",
      maxMsgNums,
      maxMsgBytes,
      invisibleTime,
      pollTime,
      popId,
      longPollTime = pollTime,
      exp,
      expType,
      maxReconsumeTimes,
      retry,
      unstarted,
      parkedFor,
      attemptId = "",
    } = fields;
    if (code === requests.withdrawPop) return this.withdraw(connection, topic, popId, reply);
    const invisibleMs = Number(invisibleTime);
    if (code !== requests.popMessage) {
      const receipt = receiptOf(fields, this.context.state);
      if (code === requests.ackMessage) return this.settleOrExtend(topic, receipt, reply);
      if (unstarted === "true" && invisibleMs === 0) this.takeBack(topic, receipt);
      const hasFailed = retry === "true";
      const parking = parkedFor === undefined ? undefined : { client: parkedFor, attemptId };
      return this.settleOrExtend(
        topic,
        {
          ...receipt,
          until: this.now + invisibleMs,
          ...(hasFailed && { hasFailed }),
          ...(parking && { parking }),
        },
        reply,
      );
    }
    if (!this.context.state.topics.has(topic)) return reply(noTopic(topic));
    const filter = filterOf(exp, expType);
    if (!("tags" in filter)) return reply(filter);
    if (!this.context.state.admitsTopic(retryTopicOf(group))) return reply(tooManyTopics);
    const pending: PendingPop = {
      connection,
      group,
      topic,
      countMax: Math.max(1, Number(maxMsgNums) || 1),
      bytesMax: Number(maxMsgBytes) > 0 ? Number(maxMsgBytes) : Number.POSITIVE_INFINITY,
      invisibleMs,
      filter,
      // As for remoting clients, a negative number selects the default.
      retriesMax: Number(maxReconsumeTimes) >= 0 ? Number(maxReconsumeTimes) : undefined,
      until: this.context.clock.monotonic() + Math.min(waitMax, (Number(longPollTime) || 0) * millisecond),
      reply,
      id: popId,
      idlePosition: undefined,
    };
    this.serve(pending, () => this.wait(pending));
  }

  /** A consumer returns a message that it has not begun to process, so the next one gets it under the same attempt. */
  private takeBack(popped: string, receipt: Receipt): void {
    const delivery = this.context.state.deliveries.find(receipt);
    if (this.isOpen && delivery?.attempt === receipt.attempt && delivery.until > this.now)
      this.surplus.add(receipt.group, popped, [delivery]);
  }

  /** The response's field `stale` lists the receipts that have acknowledged nothing. */
  acknowledgeAll(fields: Fields, reply: Reply): void {
    const { state, log } = this.context;
    const { consumerGroup, topic = "", receipts = "" } = fields;
    const texts = receipts.split(" ");
    const entry = acknowledgementsEntry(texts.map((extraInfo) => receiptOf({ ...fields, extraInfo }, state)));
    log.append([entry], (refusal, [applied]) => {
      const outcome = applied?.outcome;
      if (outcome === undefined) return reply(refusal ?? outcomeUnknown("its result is no longer known"));
      this.arrived(topic, consumerGroup);
      reply({ fields: { stale: texts.filter((_, at) => outcome[at] !== 1).join(" ") } });
    });
  }

  /** Ends a waiting pop without a message. It misses one that is being served, so the client repeats it. */
  private withdraw(connection: WireConnection, topic: string, id: string | undefined, reply: Reply): void {
    for (const pending of this.waiting.get(topic) ?? [])
      if (pending.id === id && pending.connection === connection && this.forget(pending))
        pending.reply(noMessage);
    reply({});
  }

  /** @param popped the topic whose pops deliver the message. */
  private settleOrExtend(
    popped: string,
    receipt: ReceiptChange,
    reply: (answer: RemotingResponse) => void,
  ): void {
    const entry = receiptEntry(receipt);
    this.context.log.append([entry], (refusal, [applied]) => {
      const counted = applied?.outcome?.[0] === 1;
      // The next message of its message group can now be delivered.
      if (counted) this.arrived(popped, receipt.group);
      const stale = {
        code: responseCodes.staleReceipt,
        remark: "the receipt is stale: the message was redelivered or already acknowledged",
      };
      const failure =
        applied?.outcome === undefined ? outcomeUnknown("its result is no longer known") : stale;
      reply(refusal ?? (counted ? {} : failure));
    });
  }

  /** @param unavailable is called if no message is available. */
  private serve(pending: PendingPop, unavailable: () => void): void {
    respondAfter(pending.reply, this.take(pending, unavailable));
  }

  private turnsOf({ group, topic }: PendingPop): Turns {
    const key = `${group}@${topic}`;
    const turns = this.turns.get(key) ?? { firstQueue: 0, claimed: 0, expected: 0, hasRetried: false };
    if (this.turns.size === subscriptionsMax) this.turns.clear();
    this.turns.set(key, turns);
    return turns;
  }

  private *take(pending: PendingPop, unavailable: () => void): Task<RemotingResponse | undefined> {
    const { state } = this.context;
    const { group, topic, filter } = pending;
    const turns = this.turnsOf(pending);
    this.retries.adopt(pending);
    // A new message, a reset, or the expiry of a waiting message can each make a message available.
    const countChanges = (): number =>
      state
        .queuesOf(topic)
        .reduce((sum, { first }) => sum + first, this.changes + state.deliveries.resetCount);
    for (;;) {
      const changes = countChanges();
      const count = Math.min(plannedMax, Math.min(pending.countMax, popMessagesMax) + turns.claimed);
      const scans = yield* planTake(this.context, {
        group,
        topic,
        filter,
        count,
        firstQueue: turns.firstQueue,
      });
      if (!this.isOpen) return notLeader;
      const countMax = Math.min(pending.countMax, this.sizes.countMax(group, topic));
      // Serve the surplus first, because a take would count another attempt for these messages.
      const surplus = this.surplus.claim(group, topic, countMax);
      if (surplus.length > 0) return void this.serveSurplus(pending, surplus);
      const lapsed = Math.min(count, state.deliveries.countExpired(pending, this.now));
      const found = countAccepted(scans) + lapsed;
      // In a backlog that is deeper than a plan, the takes in flight cannot be compared with what is available.
      const unclaimed = found >= plannedMax ? countMax : found - turns.expected;
      // A take that only skips messages is needed too, but one at a time is enough.
      if (unclaimed > 0 || (scans.length > 0 && turns.claimed === 0)) {
        const prefersNew = turns.hasRetried && lapsed > 0;
        turns.hasRetried = !prefersNew && 2 * lapsed > countMax;
        const plan = { countMax, scans, ...(prefersNew && { prefersNew }) };
        return void this.propose(pending, plan, Math.min(countMax, unclaimed));
      }
      // A take that began meanwhile has claimed all that this plan looked for. There may be more.
      if (found >= count) return void this.wait(pending);
      // A change while the index was being read has woken no pop.
      if (changes !== countChanges()) continue;
      this.register(pending, turns);
      return void unavailable();
    }
  }

  /** Retention waits only for groups that have progress, so a first pop that finds nothing proposes an empty take. */
  private register({ group, topic, invisibleMs }: PendingPop, turns: Turns): void {
    const { state, log } = this.context;
    if (turns.isRegistering || turns.claimed > 0) return;
    if (!state.topics.has(topic) || state.readers.groupsOf(topic).has(group)) return;
    turns.isRegistering = true;
    const take = { group, topic, countMax: 0, now: this.now, invisibleMs, scans: [] };
    // After a refusal, the next pop tries again.
    log.append([takeEntry(take)], () => {
      turns.isRegistering = false;
    });
  }

  private propose(
    pending: PendingPop,
    { countMax, scans = [], prefersNew }: Pick<Take, "countMax" | "scans" | "prefersNew">,
    expected: number,
  ): void {
    const { log } = this.context;
    const { group, topic, invisibleMs, reply, filter } = pending;
    const turns = this.turnsOf(pending);
    // A take that goes to retries leaves the turn of the queues to the next one.
    if (scans[0] !== undefined && !turns.hasRetried) turns.firstQueue = scans[0].queue + 1;
    turns.claimed += countMax;
    turns.expected += expected;
    const tags = filter.hashes === undefined ? {} : { tags: filter.hashes };
    const take = {
      group,
      topic,
      countMax,
      now: this.now,
      invisibleMs,
      ...tags,
      scans,
      openMax: this.context.consumerSettings.unacknowledgedMax,
      ...(prefersNew && { prefersNew }),
    };
    log.append(
      [takeEntry(take)],
      reply.guard((refusal, [applied]) => {
        turns.claimed -= countMax;
        turns.expected -= expected;
        // Other pops may have left messages to this take that it has not delivered.
        this.arrived(topic, group);
        if (refusal !== undefined) return reply(refusal);
        if (applied?.outcome === undefined)
          return reply(outcomeUnknown("the result of the pop is no longer known"));
        this.read(pending, takenOf(applied.outcome));
      }),
    );
  }

  /** Extends the receipts of an earlier take for this consumer, and delivers those that are still valid. */
  private serveSurplus(pending: PendingPop, surplus: readonly Delivery[]): void {
    const { group, topic, reply } = pending;
    const until = this.now + pending.invisibleMs;
    this.context.log.append(
      surplus.map((delivery) => receiptEntry({ ...receiptFor(pending, delivery), until })),
      reply.guard((refusal, applied) => {
        if (refusal === undefined)
          return this.read(
            pending,
            surplus.filter((_, at) => applied[at]?.outcome?.[0] === 1),
          );
        if (this.isOpen) this.surplus.add(group, topic, surplus);
        reply(refusal);
      }),
    );
  }

  private read(pending: PendingPop, taken: readonly Delivery[]): void {
    respondAfter(pending.reply, this.deliver(pending, taken));
  }

  /** @returns undefined for a message that has left its queue, or is not indexed now. */
  private *locate(taken: readonly Receipt[]): Task<readonly (Located | undefined)[]> {
    const { state, index } = this.context;
    const wanted = taken.map(({ topic, queue, offset }) => ({ queue: state.queue(topic, queue), offset }));
    const found: (Located | undefined)[] = [];
    let entries: readonly Located[] = [];
    for (const [at, { queue, offset }] of wanted.entries()) {
      if (queue !== wanted[at - 1]?.queue || !entries.some((entry) => entry.offset === offset)) {
        entries = retains(queue, offset)
          ? yield* orElse(index.entries(queue, offset, taken.length - at), [])
          : [];
      }
      found.push(entries.find((entry) => entry.offset === offset));
    }
    return found;
  }

  private *deliver(pending: PendingPop, taken: readonly Delivery[]): Task<undefined> {
    const { state, log } = this.context;
    const { group, topic } = pending;
    const responseBytesMax = Math.min(state.capacity.responseBytesMax, pending.bytesMax);
    const receipts = taken.map((delivery) => receiptFor(pending, delivery));
    const texts = receipts.map((receipt) => receiptText(state, topic, receipt));
    if (taken.length > 0)
      this.context.events?.emit({
        action: taken.some(({ attempt }) => attempt > 1) ? "redelivers messages of" : "takes messages for",
        about: [aboutSubscription(group, topic)],
        values: { receipts: texts.join(" "), invisibleMs: pending.invisibleMs },
      });
    const shown = receipts.map(({ topic, queue, offset }) =>
      state.clientOffsets.toClient({ topic, id: queue }, offset),
    );
    const copies = receipts.map((receipt) => state.deliveries.find(receipt)?.copy);
    const entries = yield* this.locate(receipts);
    const locations = entries.map((entry, at) => copies[at]?.at ?? entry?.location ?? -1);
    log.readFor(pending.reply, locations, responseBytesMax, (messages) => {
      this.sizes.record(group, topic, { taken: taken.length, fitted: messages.length });
      // Make the messages that did not fit available to the next pop immediately, even under a new leader.
      const surplus = taken.slice(messages.length);
      if (this.isOpen) this.surplus.add(group, topic, surplus);
      for (const receipt of receipts.slice(messages.length))
        this.settleOrExtend(topic, { ...receipt, until: this.now }, () => undefined);
      const delivered: (OutgoingMessage & { readonly receipt: string })[] = [];
      let denied: RemotingResponse | undefined;
      for (const [at, receipt] of receipts.entries()) {
        const message = messages[at];
        // An unreadable message is redelivered once its invisible time expires.
        if (message === undefined) continue;
        // A consumer receives a retry under its origin.
        const popped =
          receipt.topic === topic ? message : encodeMessage({ ...decodeMessage(message), topic });
        // A message that this account may not read is redelivered too.
        const refusal = pending.reply.refusalOf(needsToRead(topic, popped));
        denied ??= refusal;
        if (refusal !== undefined) continue;
        const id = copies[at]?.id ?? entries[at]?.commitLogOffset ?? -1;
        if (this.shouldDeliver(pending, receipt, message, id))
          delivered.push({
            receipt: texts[at] as string,
            message: popped,
            queueOffset: shown[at] as number,
            commitLogOffset: id,
          });
      }
      if (delivered.length === 0 && denied !== undefined) return pending.reply(denied);
      // Another consumer got there first, or nothing matched the filter.
      pending.hasSkipped = pending.filter !== everything;
      if (delivered.length === 0) return this.wait(pending);
      const body = joinMessages(delivered);
      this.context.statistics.got(topic, group, delivered.length, body.length);
      pending.reply({ fields: { receipts: delivered.map(({ receipt }) => receipt).join(" ") }, body });
    });
  }

  /**
   * Settles the messages that this consumer must not receive: those that the take could not reject, and those
   * out of retries.
   */
  private shouldDeliver(
    { group, topic, filter, retriesMax }: PendingPop,
    receipt: Receipt,
    message: Uint8Array,
    commitLogOffset: number,
  ): boolean {
    if (!matches(filter, message)) {
      // The message is either settled or redelivered, so the response does not matter.
      this.settleOrExtend(topic, receipt, () => undefined);
      return false;
    }
    if (receipt.attempt <= (retriesMax ?? this.context.groups.setting(group, "retryMaxTimes")) + 1)
      return true;
    // Its copy would be delivered to this group again, and copied in turn.
    if (topic === deadLetterTopicOf(group)) return true;
    // A pop that took only dead letters is waiting, and their message groups can continue.
    const wake = ({ code }: RemotingResponse): void =>
      void (code === undefined && this.arrived(topic, group));
    // A message that cannot become a dead letter is still delivered, or it would block its message group
    // forever.
    return (
      this.sends.sendToDeadLetter({ ...decodeMessage(message), commitLogOffset }, receipt, wake) !== undefined
    );
  }

  private wait(pending: PendingPop): void {
    if (!this.isOpen) return pending.reply(notLeader);
    if (this.closedConnections.has(pending.connection)) return;
    this.waiting.set(pending.topic, (this.waiting.get(pending.topic) ?? new Set<PendingPop>()).add(pending));
    this.schedulePoll();
  }

  /** @returns false if it was not waiting. */
  private forget(pending: PendingPop): boolean {
    const pops = this.waiting.get(pending.topic);
    if (pops?.delete(pending) !== true) return false;
    if (pops.size === 0) this.waiting.delete(pending.topic);
    return true;
  }

  private waitingPops(isWanted: (pending: PendingPop) => boolean = () => true): PendingPop[] {
    const found: PendingPop[] = [];
    for (const pops of this.waiting.values())
      for (const pending of pops) if (isWanted(pending)) found.push(pending);
    return found;
  }

  private schedulePoll(): void {
    this.pollTimer ??= this.context.clock.at(this.context.clock.monotonic() + pollInterval, () => {
      this.pollTimer = undefined;
      this.poll();
    });
  }

  private poll(): void {
    const now = this.context.clock.monotonic();
    for (const pending of this.waitingPops((one) => now >= one.until || !this.isIdle(one))) {
      // A take that was refused at once has woken it already.
      if (!this.forget(pending)) continue;
      pending.hasSkipped = false;
      this.serve(pending, () => {
        if (now < pending.until) this.wait(pending);
        else pending.reply(noMessage);
      });
    }
    if (this.waiting.size > 0) this.schedulePoll();
  }

  /** Whether a take would certainly find nothing. That is far cheaper to establish than to plan one. */
  private isIdle(pending: PendingPop): boolean {
    const { state } = this.context;
    const { group, topic } = pending;
    if (pending.idlePosition === state.position) return true;
    if (pending.hasSkipped === true || hasUntakenMessages(state, pending)) return false;
    if (this.retries.unadopted(pending).length > 0) return false;
    if (state.deliveries.countOpen(pending, this.now).open > 0)
      return !this.surplus.has(group, topic) && state.deliveries.countExpired(pending, this.now) === 0;
    pending.idlePosition = state.position;
    return true;
  }

  /** Wakes one waiting pop of each consumer group, or of only one group. */
  arrived(topic: string, only?: string): void {
    this.changes += 1;
    const pops = this.waiting.get(topic);
    if (pops === undefined) return;
    const groups = new Set<string>();
    for (const pending of pops) {
      if (groups.has(pending.group) || pending.hasSkipped === true) continue;
      if (only !== undefined && pending.group !== only) continue;
      groups.add(pending.group);
      this.forget(pending);
      this.context.clock.soon(() => this.serve(pending, () => this.wait(pending)));
    }
  }

  gone(connection: WireConnection): void {
    this.closedConnections.add(connection);
    for (const pending of this.waitingPops((one) => one.connection === connection)) this.forget(pending);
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
    for (const { reply } of this.waitingPops()) reply(notLeader);
    this.waiting.clear();
  }
}
