import type { WireConnection } from "../../io/wire.ts";
import { ClientAdmin } from "../admin/client-admin.ts";
import type { MessageQueries } from "../admin/message-queries.ts";
import type { BrokerContext } from "../context.ts";
import { listsDeadLetters } from "../protocol/browsing.ts";
import { isGroupName, requests, responseCodes, retryTopicOf } from "../protocol/codes.ts";
import type { Fields, RemotingCommand } from "../protocol/remoting.ts";
import { type RemotingResponse, type Reply, refuse } from "../protocol/remoting-server.ts";
import { groupName, receiptFields } from "../protocol/request-rules.ts";
import { topicEntry, topicWithDefaults } from "../state/entries.ts";
import { respondAfter } from "../steps.ts";
import { isBroadcasting } from "./clients.ts";
import { noGroup } from "./consumer-groups.ts";
import { ConsumerOffsets } from "./consumer-offsets.ts";
import { startGroup } from "./group-starts.ts";
import { OffsetResets } from "./offset-resets.ts";
import { pauseOf } from "./read-pause.ts";
import { StalePositions } from "./stale-positions.ts";

/** Retry topics that one heartbeat creates. The next heartbeat creates more. */
const retryTopicsMax = 1_024;

/** Dispatches the requests about clients, consumer groups and offsets, and admits pulls and pops. */
export class ConsumerGroups {
  private readonly context: BrokerContext;
  private readonly queries: MessageQueries;
  private readonly clientAdmin: ClientAdmin;
  private readonly offsets: ConsumerOffsets;
  private readonly resets: OffsetResets;
  private readonly stale: StalePositions;
  /** The connections that carry a held or forwarded commit. */
  readonly forwarded: WeakSet<WireConnection> = new WeakSet();

  constructor(context: BrokerContext, queries: MessageQueries) {
    this.context = context;
    this.queries = queries;
    this.clientAdmin = new ClientAdmin(context);
    this.offsets = new ConsumerOffsets(context);
    this.resets = new OffsetResets(context, this.offsets);
    this.stale = new StalePositions(context.state);
    context.clients.isNotified = (group) => context.groups.setting(group, "notifyConsumerIdsChangedEnable");
  }

  /** @returns false if the request is left to the caller. */
  handle(connection: WireConnection, request: RemotingCommand, reply: Reply, isLeader: boolean): boolean {
    const { code, fields } = request;
    if (code === requests.heartBeat) {
      reply(this.heartbeat(connection, request, isLeader));
      this.context.clients.rights.set(connection, reply.refusalOf);
    } else if (code === requests.unregisterClient) {
      this.context.clients.unregister(connection, fields);
      reply({});
    } else
      return this.clientAdmin.handle(request, reply) || (isLeader && this.lead(connection, request, reply));
    return true;
  }

  private lead(connection: WireConnection, request: RemotingCommand, reply: Reply): boolean {
    const { code, fields } = request;
    switch (code) {
      case requests.queryConsumerOffset:
        this.offsets.query(fields, reply);
        return true;
      case requests.resetOffset:
        this.resets.reset(fields, reply);
        return true;
      case requests.cloneOffsets:
        this.resets.clone(fields, reply);
        return true;
      case requests.getConsumerGroup:
      case requests.getAllConsumerGroups:
      case requests.createConsumerGroup:
      case requests.createConsumerGroups:
      case requests.deleteConsumerGroup:
        this.context.groups.handle(request, reply);
        return true;
      case requests.consumeDirectly:
        this.clientAdmin.consumeDirectly(request, this.queries, reply);
        return true;
      case requests.pullMessage:
      case requests.litePullMessage:
      case requests.popMessage:
      case requests.updateConsumerOffset:
      case requests.sendMessageBack:
      case requests.startGroup:
        return this.consume(connection, request, reply);
      default:
        return false;
    }
  }

  /** Applies the settings of the group and the topic to a consumer's request. */
  private consume(connection: WireConnection, request: RemotingCommand, reply: Reply): boolean {
    const { code, fields } = request;
    const { groups } = this.context;
    const isRetry = code === requests.sendMessageBack && fields["extraInfo"] === undefined;
    if (code === requests.sendMessageBack && !isRetry) receiptFields(fields, "header");
    const group = isRetry ? groupName(fields["group"], "header.group") : (fields["consumerGroup"] ?? "");
    const respond = (response: RemotingResponse | undefined): boolean => {
      if (response !== undefined) reply(response);
      return response !== undefined;
    };
    const isListing =
      (code === requests.pullMessage || code === requests.litePullMessage) && listsDeadLetters(fields);
    if (!isListing) groups.use([group]);
    if (!groups.admits(group)) return respond(noGroup(group));
    // A listing is not a consumer: it must neither follow a pending reset nor complete it.
    if (isListing) return respond(this.readRefusal(connection, fields));
    switch (code) {
      case requests.updateConsumerOffset:
        if (this.stale.isStale(connection, fields) && Number(fields["commitOffset"]) > 0) return respond({});
        this.offsets.update(fields, this.isConsumer(connection, fields), reply);
        return true;
      case requests.sendMessageBack:
        // As in RocketMQ, a group without retry queues discards the messages that it fails to process.
        return isRetry && groups.setting(group, "retryQueueNums") === 0 && respond({});
      case requests.startGroup:
        respondAfter(reply, startGroup(this.context, fields, reply));
        return true;
      case requests.popMessage:
        // `Pops` takes nothing for a paused group, so such a pop waits until the group is resumed.
        if (fields["awaitResume"] === "true" && !groups.setting(group, "consumeEnable")) return false;
        return respond(this.readRefusal(connection, fields));
      default: {
        if (respond(this.readRefusal(connection, fields))) return true;
        const restart = this.stale.pulled(connection, fields);
        if (this.resets.redirect(fields, reply) || respond(restart)) return true;
        this.offsets.pulled(fields);
        return false;
      }
    }
  }

  /** Whether a commit is a running consumer's. Only its own broker knows that, so it forwards no others. */
  isLiveCommit(connection: WireConnection, fields: Fields): boolean {
    return this.isConsumer(connection, fields) && !this.stale.isStale(connection, fields);
  }

  private isConsumer(connection: WireConnection, fields: Fields): boolean {
    if (this.forwarded.has(connection)) return true;
    const isMember = this.context.clients.on(connection)?.consumerGroups.has(fields["consumerGroup"] ?? "");
    return isMember === true || this.stale.hasPulled(connection, fields);
  }

  private readRefusal(connection: WireConnection, fields: Fields): RemotingResponse | undefined {
    const { topic = "", consumerGroup: group = "" } = fields;
    const { groups, clients } = this.context;
    // The field distinguishes these refusals, which an operator will lift, from missing access rights.
    const forbid = (why: string): RemotingResponse => ({
      ...refuse(responseCodes.forbidden, why),
      fields: { paused: "true" },
    });
    const pause = pauseOf(this.context, { group, topic, isRepair: fields["isRepair"] === "true" });
    if (pause !== undefined) return forbid(pause);
    if (!groups.setting(group, "consumeBroadcastEnable") && isBroadcasting(clients.on(connection), group))
      return forbid(`the group ${group} has consumeBroadcastEnable=false`);
    return undefined;
  }

  /** Registers the client. The leader also creates its groups and their retry topics. */
  private heartbeat(
    connection: WireConnection,
    request: RemotingCommand,
    isLeader: boolean,
  ): RemotingResponse {
    const { consumerGroups } = this.context.clients.heartbeat(connection, request);
    if (isLeader) this.createGroups([...consumerGroups.keys()].filter(isGroupName));
    return { fields: { IS_SUPPORT_HEART_BEAT_V2: "false", IS_SUB_CHANGE: "true" } };
  }

  private createGroups(names: readonly string[]): void {
    const { state, log, groups } = this.context;
    if (names.length === 0) return;
    groups.use(names);
    const topics = names
      .filter((group) => groups.admits(group) && !state.topics.has(retryTopicOf(group)))
      .map((group) =>
        topicWithDefaults(retryTopicOf(group), Math.max(1, groups.setting(group, "retryQueueNums"))),
      )
      .filter(({ name }) => state.admitsTopic(name))
      .slice(0, retryTopicsMax);
    if (topics.length > 0) log.append(topics.map(topicEntry), () => undefined);
  }
}
