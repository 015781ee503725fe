import { required } from "../../../../core/base/assert.ts";
import { millisecond, second } from "../../../../core/base/units.ts";
import { requests } from "../../../../core/broker/protocol/codes.ts";
import type { BrokerGroup } from "../../../../core/broker/raft-log.ts";
import type { BrokerService } from "../../../../core/broker/service.ts";
import type { Receipt } from "../../../../core/broker/state/deliveries.ts";
import type { Clock } from "../../../../core/io/clock.ts";
import type { AcceptedEvents, WireConnection, WireNetwork } from "../../../../core/io/wire.ts";
import { keptBacklogFormatVersion } from "../../../../core/storage/format/format.ts";
import { aboutGroup, groupName } from "../describe.ts";
import { codes, decisions } from "../model/codes.ts";
import { type Command, plainTopic, topicExtras } from "../model/commands.ts";
import { difference } from "../model/difference.ts";
import { type Fields, type Frame, parse } from "../model/frames.ts";
import { isUnsafe } from "../model/placement.ts";
import { query } from "../model/queries.ts";
import { type Expected, forbidden, notServing, outcomeUnknown, success } from "../model/responses.ts";
import { expectDenial, withinOrigins } from "./access.ts";
import { AdoptionModel } from "./adoptions.ts";
import { ClientModel } from "./clients.ts";
import { ConsumerModel } from "./consumers.ts";
import { afterConfirmation, afterWrite, type MonitorContext, receiptResponse } from "./context.ts";
import { expectFilterCheck } from "./filters.ts";
import { type ForwardingModel, isForwardable } from "./forwarding.ts";
import { expectCounts } from "./group-counts.ts";
import { IndexModel } from "./index-model.ts";
import { type Expectation, MonitoredLink, type RequestObserver, type ServerModel } from "./link.ts";
import { LockMonitor } from "./locks.ts";
import { type AppendResult, LogTap, type Write } from "./log-tap.ts";
import { PopModel } from "./pops.ts";
import { expectIndexed, expectPull, expectQueueEntries, expectSearch, expectView } from "./reads.ts";
import { withRedirects } from "./redirects.ts";
import { RegistrationModel } from "./registrations.ts";
import { expectResolution, expectStates, observedByClients } from "./repairs.ts";
import { ReplicaModel } from "./replica.ts";
import { ReplyModel } from "./replies.ts";
import { MessageRetentionModel } from "./retention.ts";
import { expectSendBack, problemOfMove, receiptIn } from "./retries.ts";
import { SendModel } from "./sends.ts";
import { TimerModel } from "./timers.ts";
import { offsetsOf, TransactionMonitor } from "./transactions.ts";
import type { Fail } from "./violations.ts";

export interface MonitorOptions
  extends Pick<
    MonitorContext,
    | "history"
    | "fail"
    | "address"
    | "messaging"
    | "delayMsMax"
    | "releaseBytesMax"
    | "unacknowledgedMax"
    | "expiresUnfinished"
    | "isRetentionUnmonitored"
  > {
  readonly node: string;
  readonly forwarding: ForwardingModel;
  readonly followerId: number;
  /** The process's clock, and the faster one of the broker. */
  readonly clock: Clock;
  readonly brokerClock: Clock;
  readonly speed: number;
  readonly group: () => BrokerGroup | undefined;
  /** The commit log offset before which a legacy master's messages have expired. */
  readonly legacyStart: () => number;
  readonly mayUpgrade: (directoryFormat: number) => boolean;
  readonly isOverDiskLimit: () => boolean;
  readonly isBufferFull: () => boolean;
  /** Whether to reset a connection with pending requests, in the middle of the broker's work. */
  readonly isResetting: () => boolean;
  readonly isReadFailing: (isDelayed: boolean) => boolean;
}

/** Waiting is measured in ticks of the process's own clock, so that a pause counts as one tick. */
const tickInterval = 50 * millisecond;
const slackTicks = 5;
const followerRequests: readonly number[] = [
  requests.getBrokerRuntimeInfo,
  requests.getSystemTopicsOfBroker,
  requests.heartBeat,
  requests.checkFilter,
  requests.unregisterClient,
  requests.getConsumerListByGroup,
  requests.getConsumerConnections,
  requests.getProducerConnections,
  requests.getAllProducers,
  requests.getSubscription,
  requests.getConsumerRunningInfo,
];

/** Observes one broker process at its ports, and compares everything that it does with the model. */
export class BrokerMonitor implements ServerModel {
  readonly checker = "broker-response";
  readonly fail: Fail;
  readonly clock: Clock;
  readonly log: LogTap;
  readonly isBufferFull: () => boolean;
  readonly requestsToClients: Map<number, RequestObserver> = new Map();
  readonly indexModel: IndexModel;
  private readonly options: MonitorOptions;
  private readonly context: MonitorContext;
  private readonly sends: SendModel;
  private readonly transactions: TransactionMonitor;
  private readonly replies: ReplyModel;
  private readonly clients: ClientModel;
  private readonly consumers: ConsumerModel;
  private readonly adoptions: AdoptionModel;
  private readonly locks: LockMonitor;
  private readonly timers: TimerModel;
  private readonly retention: MessageRetentionModel;
  private readonly registrations: RegistrationModel;
  private readonly pops = new Map<string, PopModel>();
  private readonly links = new Set<MonitoredLink>();
  private readonly diverted = new WeakSet<Frame>();
  private attached: { readonly service: BrokerService; readonly replica: ReplicaModel } | undefined;
  private wasServing = false;
  private isStopped = false;
  private refusedCommits = 0;
  private stepDowns = 0;
  private barriers = 0;
  private confirmations = 0;
  private failedReadIndexes = 0;
  /** The term of the barrier whose result the broker is handling. */
  private barrierTerm: number | undefined;
  private term = 0;
  private unreadyTicks = 0;

  constructor(options: MonitorOptions) {
    const { history, fail, brokerClock, isReadFailing } = options;
    this.options = options;
    this.fail = fail;
    this.clock = options.clock;
    this.isBufferFull = options.isBufferFull;
    this.log = new LogTap(history, fail, {
      unannounced: (commands) => this.unannounced(commands),
      readsIndex: () => {
        const term = options.group()?.term;
        const isLeader = this.leads();
        this.barriers += 1;
        return (isConfirmed) => {
          this.barriers -= 1;
          this.unreadyTicks = 0;
          if (isConfirmed) this.confirmations += 1;
          else this.failedReadIndexes += 1;
          if (isConfirmed && isLeader && term === options.group()?.term) this.barrierTerm = term;
        };
      },
      settled: () => {
        this.isServing();
        this.barrierTerm = undefined;
      },
      interleave: () => this.resetConnections(),
      locateHalf: (id) => this.replica.model.transactions.pending.get(id)?.copy,
      mayUpgrade: options.mayUpgrade,
      position: () => this.service.state.position,
      index: () => this.service.broker.index,
      indexFailed: () => this.indexModel.queryFailed(),
      isReadFailing: (commitLogOffset) => isReadFailing(this.replica.model.delayed.has(commitLogOffset)),
    });
    this.context = {
      ...options,
      log: this.log,
      watchers: new Set(),
      state: () => this.replica.model,
      clients: () => this.clients,
      applied: () => this.replica.applied,
      hasIndexGap: () => this.indexModel.hasHadGap,
      // A stopping group has no history, but the broker's work in flight still relies on the start that it read.
      logStart: () => history.base + (options.group()?.history?.firstIndex ?? this.log.reportedFirstIndex),
      isServing: () => this.isServing(),
      isHandingOver: () => this.service.broker.isHandingOver,
      isStopped: () => this.isStopped,
      stepDowns: () => {
        this.isServing();
        return this.stepDowns;
      },
      isConfirming: () => this.barriers > 0,
      confirmations: () => this.confirmations,
      failedReadIndexes: () => this.failedReadIndexes,
      isDiskShort: () => options.isOverDiskLimit() || options.group()?.isDiskFull === true,
      ticksFor: (interval) => Math.ceil(interval / options.speed / tickInterval) + slackTicks,
      nowMs: () => Math.floor(brokerClock.wall() / millisecond),
      monotonic: () => brokerClock.monotonic(),
    };
    this.indexModel = new IndexModel(this.context, () => this.service);
    this.sends = new SendModel(this.context);
    this.transactions = new TransactionMonitor(this.context);
    this.requestsToClients.set(requests.checkTransaction, this.transactions.checked);
    this.replies = new ReplyModel(this.context, this.sends);
    this.requestsToClients.set(requests.pushReply, this.replies.pushed);
    this.clients = new ClientModel(this.context);
    this.requestsToClients.set(requests.notifyConsumerIdsChanged, (link, notice) =>
      this.clients.notified(link, notice),
    );
    this.consumers = new ConsumerModel(this.context, this.requestsToClients);
    this.adoptions = new AdoptionModel(this.context);
    this.locks = new LockMonitor(this.context);
    this.timers = new TimerModel(this.context);
    this.retention = new MessageRetentionModel(this.context);
    this.registrations = new RegistrationModel(this.context, () => ({
      id: this.isServing() ? 0 : options.followerId,
      term: this.term,
      keepsRoute: this.service.drain.keepsRoute,
    }));
  }

  private get service(): BrokerService {
    return required(this.attached, "a monitor is attached before its broker starts").service;
  }

  get replica(): ReplicaModel {
    return required(this.attached, "a monitor is attached before its broker starts").replica;
  }

  /** @returns the state machine to give to the broker's Raft node. */
  attach(service: BrokerService): ReplicaModel {
    const replica = new ReplicaModel(service.state, this.options.history, this.fail, {
      applied: () => {
        for (const watcher of this.context.watchers) watcher();
      },
      enqueued: (topic) => this.expectWakeUp(topic),
      retentionAsked: (...request) => this.retention.asked(...request),
      roleChanged: () => {
        if (this.isServing() && !this.leads())
          this.fail(
            "broker-leadership",
            [aboutGroup],
            "the broker keeps serving after it has lost its leadership",
          );
      },
    });
    this.attached = { service, replica };
    return replica;
  }

  wrap(wires: WireNetwork): WireNetwork {
    return this.registrations.wrap({
      connect: (address, protocol, events) => wires.connect(address, protocol, events),
      listen: (options, accept, done) => wires.listen(options, (wire) => this.link(wire, accept), done),
    });
  }

  link(
    wire: WireConnection,
    accept: (tapped: WireConnection) => AcceptedEvents | undefined,
    isForwarded = false,
  ): AcceptedEvents {
    const serve = (tapped: WireConnection) => required(accept(tapped), "a broker accepts every connection");
    const link = new MonitoredLink(this, wire, serve, isForwarded);
    this.links.add(link);
    return link.events;
  }

  start(): void {
    if (this.isStopped) return;
    this.tick();
    this.clock.at(this.clock.monotonic() + tickInterval, () => this.start());
  }

  stop(): void {
    this.isStopped = true;
  }

  /** A reset comes before the turns that the broker schedules next, which the network's timing rarely achieves. */
  private resetConnections(): void {
    for (const link of this.links)
      if (link.hasPendingRequests && !link.isForwarded && this.options.isResetting())
        this.clock.soon(() => this.isStopped || link.reset());
  }

  private leads(): boolean {
    return this.options.group()?.leader === this.options.node;
  }

  /** Reads the broker's readiness, and follows its changes. */
  isServing(): boolean {
    const isServing = this.attached?.service.broker.isLeaderReady === true;
    if (isServing === this.wasServing) return isServing;
    this.wasServing = isServing;
    if (isServing) {
      if (this.isStopped)
        this.fail("broker-leadership", [aboutGroup], "the broker starts to serve after it was stopped");
      if (this.barrierTerm === undefined || !this.leads())
        this.fail(
          "broker-leadership",
          [aboutGroup],
          "the broker serves before it has committed an entry as the leader",
        );
      if (this.context.state().format < 4)
        this.fail("broker-leadership", [aboutGroup], "the broker serves in the format of an earlier release");
      this.term = this.barrierTerm ?? 0;
    } else {
      if (this.leads() && !this.isStopped)
        this.fail("broker-leadership", [aboutGroup], "the leader stops serving");
      this.stepDowns += 1;
      for (const part of [this.locks, ...this.pops.values()]) part.steppedDown();
    }
    return isServing;
  }

  private tick(): void {
    // A new group chooses its format only once its leader has heard from every member.
    const hasFormat = this.context.state().format >= 4;
    const isUnready = hasFormat && !this.isServing() && this.leads() && this.barriers === 0;
    this.unreadyTicks = isUnready ? this.unreadyTicks + 1 : 0;
    // A leader whose barrier failed tries again within a second.
    if (this.unreadyTicks > this.context.ticksFor(second))
      this.fail("broker-progress", [aboutGroup], "the leader does not start serving");
    for (const part of [...this.links, ...this.pops.values(), this.consumers, this.registrations])
      part.tick();
    this.clients.tick();
    this.adoptions.tick([...this.pops.values()].flatMap((pops) => pops.pollingGroup ?? []));
    this.locks.tick();
    this.transactions.tick();
    this.indexModel.tick();
    // A legacy master's messages expire only once those that wait have been carried forward.
    this.timers.tick(this.replica.model.expired < this.options.history.base ? 0 : this.retainedFrom());
    this.timers.checkNextDue(this.service.broker.nextDue);
    this.retention.tick(this.options.legacyStart(), this.timers.isBusy);
  }

  private retainedFrom(): number {
    const { history, legacyStart } = this.options;
    return Math.max(this.replica.model.expired, legacyStart()) < history.base
      ? legacyStart()
      : this.context.logStart();
  }

  private popsOf({ group, topic }: { readonly group: string; readonly topic: string }): PopModel {
    return this.pops.getOrInsertComputed(`${group}/${topic}`, () => new PopModel(this.context, group, topic));
  }

  /** The pops for which the broker itself settles a receipt. Those of any topic may have taken a retry. */
  private popsFor(receipt: Receipt): PopModel {
    const candidates = receipt.topic === `%RETRY%${receipt.group}` ? [...this.pops.values()] : [];
    return candidates.find((pops) => pops.awaits(receipt)) ?? this.popsOf(receipt);
  }

  /** The consumers check when the broker does that. */
  private releasesParkedLease(command: Command): boolean {
    if (command.kind !== "receipt" || command.receipt.until !== this.context.nowMs()) return false;
    const { group, topic, queue, offset, attempt } = command.receipt;
    return (this.context.state().subscription(group, topic)?.open ?? []).some(
      (one) =>
        one.queue === queue && one.offset === offset && one.attempt === attempt && one.parking !== undefined,
    );
  }

  /** The broker wakes waiting pops in the next turn. The check follows a turn later. */
  private expectWakeUp(topic: string, group?: string): void {
    for (const pops of group === undefined ? this.pops.values() : [this.popsOf({ group, topic })]) {
      const check = pops.expectWakeUp(topic);
      if (check !== undefined) this.clock.soon(() => this.clock.soon(check));
    }
  }

  private unannounced(commands: readonly Command[]): ((result: AppendResult) => void) | string {
    const [first] = commands;
    if (first?.kind === "topic" && this.context.messaging.systemTopics.includes(first.topic.name)) {
      const { name } = first.topic;
      if (this.context.state().topics.has(name)) return `the system topic ${name} is created again`;
      return difference("topic", first.topic, plainTopic(name, 1)) ?? (() => undefined);
    }
    if (first !== undefined && offsetsOf(first).length > 0) return this.transactions.proposed(commands);
    switch (first?.kind) {
      case "upgrade":
        if (first.format === 5 && !this.options.mayUpgrade(keptBacklogFormatVersion))
          return "the group upgrades while a member runs an older version";
        // Before the broker serves, the entry takes the place of the barrier.
        return this.isServing() ? this.timers.busy() : this.unannounced([{ kind: "barrier" }]);
      case "barrier":
        this.barriers += 1;
        return (result) => {
          const { entries, base } = this.options.history;
          this.barriers -= 1;
          if ("failure" in result) return;
          this.confirmations += 1;
          this.barrierTerm = entries.get((result.stored[0]?.commitLogOffset ?? 0) - base)?.term;
          this.unreadyTicks = 0;
        };
      case "trim":
        if (first.trim.keepsUnfinished)
          return (
            this.retention.problemOfEarlyTrim(first.trim, this.options.legacyStart()) ?? this.timers.busy()
          );
        this.retention.expires(first.trim.before);
        return this.timers.trim(first.trim, this.retainedFrom());
      case "postpone":
        return this.timers.release(commands);
      case "peers":
        return this.context.state().format < 5 ? "peers are recorded before format 5" : () => undefined;
      case "start":
        return () => undefined;
      case "locks":
        return this.locks.proposed();
      case "offsets":
        return this.consumers.explain(first.offsets);
      case "take":
        return this.popsOf(first.take).proposed(commands);
      case "receipt":
        if (commands.every((command) => this.releasesParkedLease(command))) return () => undefined;
        return this.popsFor(first.receipt).proposed(commands);
      case "adoption":
        return this.adoptions.proposed(first.adoption);
      case "message": {
        if (first.note.carries !== undefined)
          return (
            this.retention.problemOfCopies(commands, this.options.legacyStart()) ??
            this.retention.copying(commands, this.options.legacyStart(), this.timers.busy())
          );
        if (first.note.released !== undefined) return this.timers.release(commands);
        if (first.note.settles !== undefined && first.message.topic.startsWith("%RETRY%"))
          return commands.map((one) => problemOfMove(this.context, one)).find(Boolean) ?? (() => undefined);
        if (first.note.settles !== undefined) return this.popsFor(first.note.settles).proposed(commands);
        const expected = [...this.log.deferred]
          .map((write) => write.commands())
          .findLast(([one]) => one?.kind === "message");
        return (expected && difference("entries", commands, expected)) ?? "no request calls for the message";
      }
      default:
        return `no request calls for an entry of the kind ${first?.kind}`;
    }
  }

  responded(request: Frame, response: Frame, link: MonitoredLink): void {
    if (link.isForwarded) {
      this.options.forwarding.responded(link, request, response);
      this.links.delete(link);
    }
    if (this.diverted.has(request)) return;
    // One-way commits have no response, so the responses give only a lower bound.
    if (response.code !== codes.illegalOperation || request.fields["commitOrRollback"] !== decisions.commit)
      return;
    this.refusedCommits += 1;
    if (this.service.broker.transactions.refusedCommits < this.refusedCommits)
      this.fail("broker-state", [aboutGroup], "a refused commit is not counted");
  }

  refusesAll(code: number): boolean {
    return (!this.isServing() || this.service.broker.isHandingOver) && !followerRequests.includes(code);
  }

  diverts(link: MonitoredLink, request: Frame): boolean {
    return !link.isForwarded && this.mayForward(link, request) && !this.service.broker.forwarder.isBypassed;
  }

  private mayForward(link: MonitoredLink, { code, fields }: Frame): boolean {
    if (!isForwardable(code)) return false;
    return code !== requests.updateConsumerOffset || this.consumers.isLiveCommit(link, fields);
  }

  refusesSends(): boolean {
    return this.context.isDiskShort();
  }

  closed(link: MonitoredLink): void {
    this.links.delete(link);
    this.clients.closed(link);
  }

  handled(about: readonly string[]): void {
    for (const write of this.log.immediate.splice(0))
      this.fail("broker-entry", about, `the request's entry (${write.commands()[0]?.kind}) is not appended`);
  }

  private write(...commands: readonly Command[]): Write {
    const write = { commands: () => commands };
    this.log.immediate.push(write);
    return write;
  }

  private expectTopics(updates: readonly Fields[]): Expectation {
    const state = this.context.state();
    const asksForce = updates.map(({ attributes }) => attributes === "+force=true");
    const topics = updates.map(
      ({ topic = "", readQueueNums = "8", writeQueueNums = "8", perm = "6", ...rest }, at) => ({
        name: topic,
        readQueues: Number(readQueueNums),
        writeQueues: Number(writeQueueNums),
        permission: Number(perm),
        ...topicExtras(state.topics.get(topic), asksForce[at] ? { ...rest, attributes: "" } : rest),
      }),
    );
    const isForced = topics.map(
      ({ name, readQueues }, at) =>
        asksForce[at] && readQueues >= (state.topics.get(name)?.readQueues ?? Infinity),
    );
    const ifAbsent = updates[0]?.["ifAbsent"] === "true";
    const existed = { code: codes.success, fields: { existed: "true" } };
    if (ifAbsent && topics.some(({ name }) => state.topics.has(name))) return existed;
    if (!topics.every(({ name }) => state.admitsTopic(name))) return forbidden;
    for (const topic of topics.filter((_, at) => !isForced[at])) {
      if (isUnsafe(state, topic)) return { code: codes.illegalOperation };
    }
    const commands = topics.map(
      (topic, at): Command => ({
        kind: "topic",
        topic: { ...topic, ...(isForced[at] && { isForced: true }), ...(ifAbsent && { ifAbsent }) },
      }),
    );
    return afterWrite(this.write(...commands), (stored) => {
      if (stored.some(({ outcome, isReported }) => isReported && outcome === "stale"))
        return ifAbsent ? existed : { code: codes.illegalOperation };
      return stored.every(({ isReported }) => isReported) ? success : outcomeUnknown;
    });
  }

  /** Delivery rates are not modelled: a monitor cannot see the responses that a closed connection drops. */
  private query(request: Frame): Expected | undefined {
    return query(
      this.context.state(),
      groupName,
      request,
      {
        put: (topic) => this.sends.puts.rate(topic, this.context.monotonic()),
        get: (group, topics) => this.service.broker.statistics.getRate(group, topics),
      },
      this.context.nowMs(),
    );
  }

  expect(link: MonitoredLink, request: Frame): Expectation {
    const { context, options } = this;
    const role = { followerId: options.followerId, isServed: !this.refusesAll(request.code) };
    const usual = withinOrigins(context, request, this.expectByNames(link, request));
    const isPull = request.code === requests.pullMessage || request.code === requests.litePullMessage;
    return isPull ? withRedirects(context, request, role, usual) : usual;
  }

  /** The response if the caller may read every message of the topics that it may read. */
  private expectByNames(link: MonitoredLink, request: Frame): Expectation {
    const { context, consumers } = this;
    const { code, fields } = request;
    const { topic = "", consumerGroup: group = "" } = fields;
    if (!link.isForwarded && link.addressee.isMisdirected(context, this.options.group()?.cluster, request))
      return notServing;
    const { forwarding } = this.options;
    if (this.diverts(link, request)) {
      this.diverted.add(request);
      return expectDenial(context, request, false) ?? forwarding.divert(context, link, request);
    }
    if (this.mayForward(link, request))
      forwarding.executes(context, link, request, this.options.group()?.term ?? 0);
    const isApplied = Number(fields["offset"]) <= context.history.base + context.applied();
    const isServed = !this.refusesAll(code) || (code === requests.viewMessageById && isApplied);
    const denial = expectDenial(context, request, isServed);
    // A denial that follows from a read comes after the checks of the consumer group.
    if (denial !== undefined) return ("check" in denial && consumers.expect(link, request)) || denial;
    if (!isServed) return notServing;
    const ofConsumers = consumers.expect(link, request);
    if (ofConsumers !== undefined) return ofConsumers;
    switch (code) {
      case requests.getBrokerRuntimeInfo:
        return { code: codes.success, json: { table: this.sends.statistics } };
      case requests.getSystemTopicsOfBroker:
        return { code: codes.success, json: { topicList: ["TBW102", ...context.messaging.systemTopics] } };
      case requests.viewStatistics:
        return this.sends.puts.view(fields["statsKey"] ?? "", context.monotonic());
      case requests.sendMessage:
      case requests.sendMessageV2:
      case requests.sendBatch:
      case requests.sendKeyedBatch:
        return this.sends.expect(link, request);
      case requests.sendReply:
      case requests.sendReplyV2:
        return this.replies.expect(link, request);
      case requests.sendMessageBack:
        return expectSendBack(context, fields);
      case requests.replayDeadLetter:
        return expectSendBack(context, fields, true);
      case requests.getGroupCounts:
        return expectCounts(context, fields);
      case requests.resolveDeadLetter:
        return expectResolution(context, fields);
      case requests.getDeadLetterStates:
        return expectStates(context, fields);
      case requests.listRetries:
        return observedByClients(context);
      case requests.endTransaction:
        return this.transactions.expectEnd(fields);
      case requests.pollTransactionChecks:
        return this.transactions.expectPoll(fields, link);
      case requests.pullMessage:
      case requests.litePullMessage:
        return expectPull(context, fields, link);
      case requests.lockQueues:
      case requests.unlockQueues:
        return this.locks.expect(request);
      case requests.checkFilter:
        return expectFilterCheck(context, request);
      case requests.searchOffsetByTime:
      case requests.getConsumeStats:
        return expectIndexed(context, this.query(request) ?? { code: codes.unknownRequest });
      case requests.viewMessageById:
        return expectView(context, Number(fields["offset"]));
      case requests.queryConsumeQueue:
        return expectQueueEntries(context, fields);
      case requests.queryMessage:
        return expectSearch(context, fields);
      case requests.popMessage:
        return this.popsOf({ group, topic }).expect(fields);
      case requests.withdrawPop:
        return this.popsOf({ group, topic }).expectWithdrawal(fields);
      case requests.ackMessage: {
        const write = this.write({ kind: "receipt", receipt: receiptIn(context, fields) });
        write.settled = (result) => {
          if ("stored" in result && receiptResponse(result.stored) === success)
            this.expectWakeUp(topic, group);
        };
        return afterWrite(write, receiptResponse);
      }
      case requests.ackMessages: {
        const texts = (fields["receipts"] ?? "").split(" ");
        const receipts = texts.map((extraInfo) => receiptIn(context, { ...fields, extraInfo }));
        const write = this.write({ kind: "acknowledgements", receipts });
        write.settled = (result) =>
          "stored" in result && result.stored[0]?.isReported && this.expectWakeUp(topic, group);
        return afterWrite(write, ([entry]) => {
          if (entry?.isReported !== true) return outcomeUnknown;
          const stale = texts.filter((_, at) => !(entry.outcome as readonly boolean[])[at]);
          return { code: codes.success, fields: { stale: stale.join(" ") } };
        });
      }
      case requests.changeInvisibleTime: {
        const { parkedFor: client, attemptId = "" } = fields;
        const receipt = {
          ...receiptIn(context, fields),
          until: context.nowMs() + Number(fields["invisibleTime"]),
          ...(fields["retry"] === "true" && { hasFailed: true as const }),
          ...(client !== undefined && { parking: { client, attemptId } }),
        };
        if (fields["unstarted"] === "true") this.popsOf({ group, topic }).handedBack(receipt);
        return afterWrite(this.write({ kind: "receipt", receipt }), receiptResponse);
      }
      case requests.listParkedLeases:
        return afterConfirmation(context, codes.success, () => ({ code: codes.success, hasAnyBody: true }));
      case requests.createTopic:
        return this.expectTopics([fields]);
      case requests.createTopics: {
        const { topicConfigList } = parse<{ topicConfigList: readonly Fields[] }>(request.body);
        return this.expectTopics(
          topicConfigList.map(({ topicName = "", order, ...rest }) => ({
            ...rest,
            topic: topicName,
            order: `${order}`,
          })),
        );
      }
      case requests.deleteTopicInBroker:
        return topic === "TBW102"
          ? { code: codes.systemError }
          : afterWrite(this.write({ kind: "deleteTopic", name: topic }));
      default:
        return this.query(request) ?? { code: codes.unknownRequest };
    }
  }
}
