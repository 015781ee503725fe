import { assert } from "../base/assert.ts";
import type { NodeId } from "../base/brand.ts";
import { type Micros, millisecond, second } from "../base/units.ts";
import type { Clock, Timer } from "../io/clock.ts";
import type { Events } from "../io/events.ts";
import type { MemberNetwork } from "../io/member-network.ts";
import type { TaskHealth } from "../io/task-health.ts";
import type { AcceptedEvents, WireConnection } from "../io/wire.ts";
import type { BrokerAcl } from "./access/acl.ts";
import { AdminRequests } from "./admin/admin-requests.ts";
import { MessageQueries } from "./admin/message-queries.ts";
import { Statistics } from "./admin/statistics.ts";
import { topicUpdatesIn, updateTopics } from "./admin/topic-updates.ts";
import { ClientRegistry } from "./consume/clients.ts";
import { Groups } from "./consume/consumer-groups.ts";
import { type ConsumerSettings, defaultConsumerSettings } from "./consume/consumer-settings.ts";
import { ConsumerGroups } from "./consume/consumers.ts";
import { DeadLetters } from "./consume/dead-letters.ts";
import { checkFilter } from "./consume/filter.ts";
import { type GroupCounts, groupCountsOf } from "./consume/group-counts.ts";
import { ParkedLeases } from "./consume/parked-leases.ts";
import { Pops } from "./consume/pops.ts";
import { PullRedirects } from "./consume/pull-redirects.ts";
import { Pulls } from "./consume/pulls.ts";
import { QueueLocks } from "./consume/queue-locks.ts";
import { RetryExchange } from "./consume/retry-exchange.ts";
import { listRetries } from "./consume/retry-listing.ts";
import { type StoppedGroup, StoppedGroups } from "./consume/stopped-groups.ts";
import { type BrokerContext, notLeader } from "./context.ts";
import { DiskGuard } from "./disk-guard.ts";
import { Forwarder } from "./forward/forwarder.ts";
import { forwardedCodes, forwardedConsumerCodes, oneWayRemark } from "./forward/frames.ts";
import type { ForwardingHost } from "./forward/host.ts";
import type { Origin } from "./forward/leader-link.ts";
import { ProducerActivity } from "./forward/producer-activity.ts";
import { ForwardReceiver } from "./forward/receiver.ts";
import { MessageIndex } from "./index/message-index.ts";
import { IndexRebuilder } from "./index/rebuilder.ts";
import { LeaderWork, nextUpgrade } from "./leader-work.ts";
import { releaseBytesMax } from "./limits.ts";
import { defaultMessaging, type MessagingSettings } from "./messaging-settings.ts";
import { aboutBrokerGroup } from "./objects.ts";
import { defaultOperationSettings, type OperationSettings } from "./operation-settings.ts";
import { PeerGroups } from "./peer-groups.ts";
import { sendReply } from "./produce/replies.ts";
import { Sends } from "./produce/sends.ts";
import { AddresseeCheck, groupIdFields } from "./protocol/addressee.ts";
import { defaultTopic, requests, responseCodes } from "./protocol/codes.ts";
import type { Host } from "./protocol/message.ts";
import type { Fields, RemotingCommand } from "./protocol/remoting.ts";
import { RemotingConnection, type Reply, refuse } from "./protocol/remoting-server.ts";
import { brokerRules, receiptFields } from "./protocol/request-rules.ts";
import { type BrokerGroup, BrokerLog, type LegacyLog } from "./raft-log.ts";
import { type RetentionReport, retentionReportOf } from "./retention/retention-report.ts";
import type { BrokerState } from "./state/broker-state.ts";
import { deleteTopicEntry, toJson, topicEntry, topicWithDefaults } from "./state/entries.ts";
import { respondAfter } from "./steps.ts";
import { TransactionChecks } from "./transactions/transaction-checks.ts";
import { Transactions } from "./transactions/transactions.ts";

type Accept = (connection: WireConnection) => AcceptedEvents;

export interface ForwardingPorts {
  readonly members: () => MemberNetwork;
  /** Receives an exception that failed one forwarded request. Without it, the exception is thrown again. */
  readonly contained?: ((error: unknown, where: string) => void) | undefined;
  /** Lets a monitor observe the requests that were held or forwarded, which pass no listener. */
  readonly tapForwarded?: (accept: Accept) => Accept;
}

export interface BrokerOptions extends ForwardingPorts {
  readonly self: NodeId;
  /** The name of the broker group. */
  readonly name: string;
  /** The address for clients. */
  readonly address: Host;
  readonly group: () => BrokerGroup | undefined;
  /** The commit log that the group imported from a legacy master. */
  readonly old?: LegacyLog | undefined;
  readonly clock: Clock;
  readonly events?: Events | undefined;
  readonly state: BrokerState;
  /** Undefined unless `aclEnable` is set. */
  readonly access?: BrokerAcl | undefined;
  readonly messaging?: MessagingSettings | undefined;
  /** The longest delay of a message. */
  readonly delayMsMax: number;
  /** Size limit for the delayed messages that are released in one append. Default: 1 MiB. */
  readonly releaseBytesMax?: number | undefined;
  readonly consumerSettings?: ConsumerSettings | undefined;
  readonly operation?: OperationSettings | undefined;
  /** Describes how the file system exceeds its limit; undefined while it does not. */
  readonly diskShortage?: (() => string | undefined) | undefined;
  readonly diskFreeBytes?: (() => number) | undefined;
  readonly tasks?: TaskHealth | undefined;
  readonly warn: (text: string) => void;
  /** Called when the broker gains or loses leadership. */
  readonly changed: () => void;
  /** The table that GET_BROKER_RUNTIME_INFO returns. */
  /** Receives the header fields of the request. */
  readonly about: (fields: Fields) => Fields;
}

/**
 * Leadership is checked on every role change and also at this interval, because a new leader's barrier entry
 * may be refused. `GroupContact` takes a gap between two checks for a pause, so it overestimates one by this much.
 */
const roleCheckInterval: Micros = 100 * millisecond;
const diskCheckInterval: Micros = second;
const forwardedRules = new Map(
  [...brokerRules].filter(([code]) => forwardedCodes.has(code) || forwardedConsumerCodes.has(code)),
);

/**
 * One broker of a group. The leader accepts and delivers messages; all brokers store them, through the
 * group's log.
 */
export class Broker {
  private readonly options: BrokerOptions;
  private readonly context: BrokerContext;
  readonly statistics: Statistics;
  readonly disk: DiskGuard;
  readonly peerGroups: PeerGroups;
  private readonly sends: Sends;
  private readonly pulls: Pulls;
  private readonly redirects: PullRedirects;
  private readonly pops: Pops;
  private readonly stopped: StoppedGroups;
  private readonly deadLetters: DeadLetters;
  private readonly parked: ParkedLeases;
  private readonly consumers: ConsumerGroups;
  private readonly locks: QueueLocks;
  private readonly leaderWork: LeaderWork;
  private readonly queries: MessageQueries;
  readonly index: MessageIndex;
  readonly rebuilder: IndexRebuilder;
  readonly transactions: Transactions;
  private readonly transactionChecks: TransactionChecks;
  private readonly adminRequests: AdminRequests;
  readonly forwarder: Forwarder;
  private readonly receiver: ForwardReceiver;
  readonly producers: ProducerActivity;
  /** While it is set, the leader holds the producers' requests and treats the others as a follower does. */
  isHandingOver = false;
  /** The term in which this broker was last elected. */
  term = 0;
  private roleTimer: Timer | undefined;
  private diskTimer: Timer | undefined;
  /**
   * Set only once this broker has applied an entry of its own term, so that its state has every acknowledged
   * write, and only in format 4 or later. It does not prove that the broker still leads: a read that must be current uses
   * `BrokerLog.confirm`.
   */
  private isServing = false;
  /**
   * The broker is waiting for that entry. There is one such wait at a time, and never while it is serving.
   */
  private isPreparing = false;
  private isStopped = false;

  constructor(options: BrokerOptions) {
    this.options = options;
    const { state, clock } = options;
    this.statistics = new Statistics(clock);
    this.disk = new DiskGuard(options);
    this.index = new MessageIndex(state);
    const { consumerSettings = defaultConsumerSettings } = options;
    const log = new BrokerLog(options.group, options.old);
    this.context = {
      ...options,
      log,
      index: this.index,
      clients: new ClientRegistry(clock, options.events),
      consumerSettings,
      groups: new Groups(state, log, consumerSettings),
      operation: options.operation ?? defaultOperationSettings,
      statistics: this.statistics,
      disk: this.disk,
      messaging: options.messaging ?? defaultMessaging,
      releaseBytesMax: options.releaseBytesMax ?? releaseBytesMax,
    };
    this.sends = new Sends(this.context);
    this.peerGroups = new PeerGroups(this.context);
    const host = this.forwardingHost();
    this.redirects = new PullRedirects(this.context, host);
    const retries = new RetryExchange(this.context, this.sends);
    this.pulls = new Pulls(this.context, retries, this.redirects);
    this.stopped = new StoppedGroups(this.context);
    this.pops = new Pops(this.context, this.sends, retries, this.stopped);
    this.deadLetters = new DeadLetters(this.context, this.sends);
    this.parked = new ParkedLeases(this.context);
    this.locks = new QueueLocks(this.context);
    this.rebuilder = new IndexRebuilder(this.context);
    this.leaderWork = new LeaderWork(this.context, this.rebuilder);
    state.index.warn = options.warn;
    state.index.tasks = options.tasks;
    this.transactions = new Transactions(this.context);
    this.transactionChecks = new TransactionChecks(this.context, this.transactions);
    this.adminRequests = new AdminRequests(this.context);
    this.queries = new MessageQueries(this.context);
    this.consumers = new ConsumerGroups(this.context, this.queries);
    this.forwarder = new Forwarder(host);
    this.receiver = new ForwardReceiver(host);
    this.producers = new ProducerActivity(clock);
    state.arrived = (topic, queue) => {
      this.pulls.arrived(topic, queue);
      this.pops.wake({ topic });
    };
    state.popsAffected = (scope) => this.pops.wake(scope);
    state.topicDeleted = (topic) => this.pulls.deleted(topic);
  }

  private forwardingHost(): ForwardingHost {
    const { self, clock, group, members, contained, tapForwarded } = this.options;
    const accept: Accept = (connection) => this.acceptForwarded(connection);
    return {
      self,
      clock,
      group,
      members,
      canExecute: () => {
        const raft = group();
        return this.isAccepting && raft?.leader === self && !raft.isTransferring;
      },
      accept: tapForwarded?.(accept) ?? accept,
      report: (error) => {
        if (contained === undefined) throw error;
        contained(error, "a forwarded request");
      },
    };
  }

  start(): void {
    const { clock, state } = this.options;
    const checkRole = (): void => {
      this.roleTimer?.cancel();
      this.roleTimer = clock.at(clock.monotonic() + roleCheckInterval, checkRole);
      this.forwarder.checkContact();
      this.pops.checkClock();
      this.checkRole();
    };
    const checkDisk = (): void => {
      this.diskTimer = clock.at(clock.monotonic() + diskCheckInterval, checkDisk);
      this.disk.check(this.isServing);
    };
    checkDisk();
    state.roleChanged = () => {
      checkRole();
      this.resumeForwarding();
    };
    this.options.members().listen((connection) => this.receiver.accept(connection));
    state.initialize();
    this.rebuilder.start();
    checkRole();
  }

  private resumeForwarding(): void {
    this.receiver.roleChanged();
    this.forwarder.roleChanged();
    this.redirects.roleChanged();
  }

  /** Lets the requests in flight finish, and refuses new ones. */
  stopAccepting(): void {
    this.forwarder.stopAccepting();
    this.receiver.stopAccepting();
    this.isHandingOver = true;
  }

  stop(): void {
    this.forwarder.stop();
    this.receiver.stopAccepting();
    this.isStopped = true;
    this.options.state.roleChanged = () => undefined;
    this.roleTimer?.cancel();
    this.diskTimer?.cancel();
    this.rebuilder.stop();
    this.stepDown();
    this.redirects.stop();
    this.context.clients.stop();
  }

  /** Whether this broker is the leader and has applied all entries from earlier terms. */
  get isLeaderReady(): boolean {
    return this.isServing;
  }

  private get isAccepting(): boolean {
    return this.isServing && !this.isHandingOver;
  }

  get isWriting(): boolean {
    return this.context.log.isAppending || this.sends.pacer.isBusy || this.transactions.isBusy;
  }

  get messages(): number {
    return this.sends.count;
  }

  /** Whether this leader keeps expired entries, because it cannot carry their messages forward. */
  get isRetentionHeld(): boolean {
    return this.isServing && this.leaderWork.carrier.held !== undefined;
  }

  /** Undefined unless this broker is the leader, whose limits apply. */
  get retention(): RetentionReport | undefined {
    return this.isServing ? retentionReportOf(this.context, this.leaderWork.carrier) : undefined;
  }

  /** Of all topics and groups, unless one is named. Only the leader's counts are current. */
  groupCounts(topic?: string, group?: string): GroupCounts {
    const { state, clock, consumerSettings, groups } = this.context;
    const isPaused = (name: string): boolean => !groups.setting(name, "consumeEnable");
    const nowMs = Math.floor(clock.wall() / millisecond);
    return groupCountsOf(state, {
      nowMs,
      unacknowledgedMax: consumerSettings.unacknowledgedMax,
      isPaused,
      topic,
      group,
    });
  }

  /** Empty unless this broker is the leader, whose limit applies. */
  get stoppedGroups(): readonly StoppedGroup[] {
    return this.isServing ? this.stopped.list() : [];
  }

  /** As `LeaderWork.nextDue`. */
  get nextDue(): number | undefined {
    return this.leaderWork.nextDue;
  }

  /** Messages per second, in the format that RocketMQ's tools expect. */
  get rates(): { readonly taken: string; readonly deliveryRate: string } {
    return { taken: this.sends.rate.text, deliveryRate: this.statistics.deliveryRate.text };
  }

  private emitHandOver(action: string): void {
    const { events, name } = this.options;
    events?.emit({ action, about: [aboutBrokerGroup(name)], values: { term: this.term }, isHandOver: true });
  }

  private stepDown(): void {
    if (this.isServing) this.emitHandOver("stops serving");
    this.isServing = false;
    this.leaderWork.stop();
    this.transactionChecks.stop();
    this.pulls.close();
    this.pops.close();
    this.parked.close();
  }

  private checkRole(): void {
    const { self, group: groupOf, changed, state } = this.options;
    const group = groupOf();
    const leads = group?.leader === self;
    if (!leads && this.isServing) {
      this.stepDown();
      changed();
    }
    if (!leads || this.isServing || this.isPreparing || group === undefined) return;
    const isOutdated = state.format < 4;
    const upgrade = isOutdated ? nextUpgrade(this.context) : undefined;
    if (isOutdated && upgrade === undefined) return;
    this.isPreparing = true;
    this.context.log.catchUp(self, upgrade, (term) => {
      assert(this.isPreparing && !this.isServing, "a broker starts to serve once for each barrier");
      this.isPreparing = false;
      // The node outlives the broker during a graceful shutdown, and may still commit the barrier.
      if (term === undefined || group.leader !== self || this.isStopped) return;
      // A full log has refused the upgrade.
      if (state.format < 4) return;
      this.term = term;
      this.isServing = true;
      this.pops.open();
      this.parked.open();
      this.locks.open(isOutdated);
      this.redirects.open();
      this.leaderWork.start();
      this.transactionChecks.start();
      changed();
      this.emitHandOver("starts serving");
      this.createSystemTopics();
      this.options.clock.soon(() => this.resumeForwarding());
    });
  }

  /** If this fails, the first message for such a topic creates it. */
  private createSystemTopics(): void {
    const { messaging, state, log } = this.context;
    for (const name of messaging.systemTopics)
      if (!state.topics.has(name) && state.admitsTopic(name))
        log.append([topicEntry(topicWithDefaults(name, 1))], () => undefined);
  }

  accept(connection: WireConnection): AcceptedEvents {
    const { clock, name, group, state } = this.options;
    const addressee = new AddresseeCheck({
      clock,
      name,
      groupId: () => group()?.cluster ?? "",
      hasTopic: (topic) => state.topics.has(topic),
    });
    const origin: Origin = { acceptedAt: clock.monotonic(), disconnect: () => remoting.ended() };
    const remoting = new RemotingConnection(connection, {
      addressee,
      rules: brokerRules,
      authenticate: (request) => this.options.access?.authenticate(request, connection.remote.host, origin),
      handle: (request, reply) => this.handle(connection, origin, request, reply),
      onResponse: (response) => this.context.clients.responded(connection, response),
      onClosed: () => {
        this.options.access?.closed(origin);
        this.producers.closed(connection);
        this.pulls.gone(connection);
        this.pops.gone(connection);
        this.transactionChecks.proxy.gone(connection);
        this.context.clients.closed(connection);
      },
    });
    return remoting;
  }

  /** The broker that received the request has checked that it is meant for this group. */
  private acceptForwarded(client: WireConnection): AcceptedEvents {
    return new RemotingConnection(client, {
      rules: forwardedRules,
      authenticate: (command) => this.options.access?.authenticate(command, client.remote.host),
      handle: (request, reply) => {
        if (request.code === requests.updateConsumerOffset) this.consumers.forwarded.add(client);
        this.execute(
          client,
          request.remark === oneWayRemark ? { ...request, isOneWay: true } : request,
          reply,
        );
      },
      onClosed: () => undefined,
    });
  }

  private isForwardable(connection: WireConnection, { code, fields }: RemotingCommand): boolean {
    if (!forwardedConsumerCodes.has(code)) return forwardedCodes.has(code);
    return code !== requests.updateConsumerOffset || this.consumers.isLiveCommit(connection, fields);
  }

  private handle(connection: WireConnection, origin: Origin, request: RemotingCommand, reply: Reply): void {
    const { code } = request;
    if (this.isForwardable(connection, request)) {
      // Only our own clients name a group by its id.
      if (request.code !== requests.deleteTopicInBroker)
        this.producers.sent(connection, request.fields[groupIdFields.id] === undefined);
      if (this.forwarder.isBypassed) return this.execute(connection, request, reply);
      return this.forwarder.submit(connection.remote, origin, request, reply);
    }
    if (request.code === requests.getBrokerRuntimeInfo)
      return reply({ body: toJson({ table: this.options.about(request.fields) }) });
    if (this.consumers.handle(connection, request, reply, this.isAccepting)) return;
    if (request.code === requests.checkFilter)
      return reply(checkFilter(this.context.messaging, request.body));
    const local = this.adminRequests.local(request);
    if (local !== undefined) return reply(local);
    if (!this.isAccepting && (code === requests.pullMessage || code === requests.litePullMessage))
      return this.redirects.divert(connection, request.fields, reply);
    if (!this.isAccepting && !this.queries.isLocal(request)) return reply(notLeader);
    this.serve(connection, request, reply);
  }

  /** Serves a request of a kind that is forwarded. */
  private execute(connection: WireConnection, request: RemotingCommand, reply: Reply): void {
    if (!this.consumers.handle(connection, request, reply, true)) this.serve(connection, request, reply);
  }

  private serve(connection: WireConnection, request: RemotingCommand, reply: Reply): void {
    const { code, fields } = request;
    switch (code) {
      case requests.sendMessage:
      case requests.sendMessageV2:
      case requests.sendBatch:
      case requests.sendKeyedBatch:
        return this.sends.send(connection, request, reply);
      case requests.sendReply:
      case requests.sendReplyV2:
        return sendReply(this.context, this.sends, connection, request, reply);
      case requests.sendMessageBack:
        if (fields["extraInfo"] === undefined) return this.sends.sendBack(request, reply);
        receiptFields(fields, "header");
        return this.deadLetters.add(fields, reply);
      case requests.ackMessages:
        return this.pops.acknowledgeAll(fields, reply);
      case requests.replayDeadLetter:
        return this.deadLetters.replayPopped(fields, reply);
      case requests.resolveDeadLetter:
        return this.deadLetters.resolve(fields, reply);
      case requests.getDeadLetterStates:
        return this.deadLetters.states(fields, reply);
      case requests.listRetries:
        return respondAfter(reply, listRetries(this.context, fields, reply));
      case requests.getGroupCounts:
        return reply({ body: toJson(this.groupCounts(fields["topic"], fields["consumerGroup"])) });
      case requests.endTransaction:
        return this.transactions.end(fields, reply);
      case requests.pollTransactionChecks:
        return this.transactionChecks.proxy.poll(connection, fields, reply);
      case requests.pullMessage:
      case requests.litePullMessage:
        return this.pulls.pull(connection, fields, reply);
      case requests.popMessage:
      case requests.withdrawPop:
      case requests.ackMessage:
        return this.pops.handle(connection, request, reply);
      case requests.changeInvisibleTime:
        this.parked.used(fields);
        return this.pops.handle(connection, request, reply);
      case requests.listParkedLeases:
        return this.parked.list(fields, reply);
      case requests.lockQueues:
      case requests.unlockQueues:
        return this.locks.handle(request, reply);
      case requests.viewMessageById:
      case requests.getMaxOffset:
      case requests.getMinOffset:
      case requests.getEarliestStoreTime:
      case requests.searchOffsetByTime:
      case requests.queryConsumeQueue:
      case requests.queryMessage:
        return this.queries.handle(request, reply);
      case requests.createTopic:
        return updateTopics(this.context, [fields], reply);
      case requests.createTopics:
        return updateTopics(this.context, topicUpdatesIn(request.body), reply);
      case requests.deleteTopicInBroker:
        return this.deleteTopic(fields["topic"] ?? "", reply);
      default:
        return this.adminRequests.handle(request, reply);
    }
  }

  private deleteTopic(topic: string, reply: Reply): void {
    if (topic === defaultTopic) return reply(refuse(responseCodes.systemError, `${topic} cannot be deleted`));
    this.context.log.append([deleteTopicEntry(topic)], (refusal) => reply(refusal ?? {}));
  }
}
