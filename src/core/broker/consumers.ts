import type { Micros } from "../base/units.ts";
import { millisecond } from "../base/units.ts";
import type { Timer } from "../io/clock.ts";
import type { WireConnection } from "../io/wire.ts";
import { isGroupName, requests, responseCodes, retryTopicOf } from "./codes.ts";
import type { BrokerContext } from "./context.ts";
import type { ConsumerOffset } from "./entries.ts";
import { offsetsEntry, toJson } from "./entries.ts";
import { expressionBytesMax } from "./limits.ts";
import { aboutConsumerGroup } from "./objects.ts";
import type { RemotingCommand } from "./remoting.ts";
import { encodeCommand, noBody } from "./remoting.ts";
import type { RemotingResponse, Reply } from "./remoting-server.ts";
import { name } from "./request-rules.ts";
import type { Shape } from "./shapes.ts";
import { jsonBody, list, optional, record, text } from "./shapes.ts";

const groupsMax = 4_096;
const subscriptionsMax = 16_384;
/**
 * A value that is only echoed to tools. Clients in different languages write it as a string, a number or a
 * boolean.
 */
const scalar: Shape<unknown> = (value, path) => (typeof value === "object" ? name(value, path) : value);
const subscriptionShape = record({
  topic: name,
  subString: optional(text(expressionBytesMax)),
  expressionType: optional(scalar),
  classFilterMode: optional(scalar),
  subVersion: optional(scalar),
  tagsSet: optional(list(scalar, expressionBytesMax)),
  codeSet: optional(list(scalar, expressionBytesMax)),
});
const consumerDataShape = record({
  groupName: name,
  consumeType: optional(scalar),
  messageModel: optional(scalar),
  consumeFromWhere: optional(scalar),
  subscriptionDataSet: optional(list(subscriptionShape, subscriptionsMax)),
});
const heartbeatShape = record({
  clientID: name,
  consumerDataSet: optional(list(consumerDataShape, groupsMax)),
});

/** A consumer group, as a heartbeat describes it. */
type ConsumerData = ReturnType<typeof consumerDataShape>;

/** A client, as its heartbeats describe it. */
interface Client {
  readonly id: string;
  readonly groups: ReadonlyMap<string, ConsumerData>;
}

/** Offset commits that arrive within this time share one log entry. */
const commitBatchDelay: Micros = 20 * millisecond;
/** Offsets per entry. Names are bounded, so the entry stays below 400 KiB. */
const commitBatchMax = 1_024;

/** Consumer group membership and consumer offsets. */
export class ConsumerGroups {
  private readonly context: BrokerContext;
  private readonly clients = new Map<WireConnection, Client>();
  private pendingCommits: { readonly position: ConsumerOffset; readonly reply: Reply }[] = [];
  private commitTimer: Timer | undefined;

  constructor(context: BrokerContext) {
    this.context = context;
  }

  handle(connection: WireConnection, { code, fields, body }: RemotingCommand): RemotingResponse {
    const group = fields["consumerGroup"] ?? "";
    switch (code) {
      case requests.unregisterClient:
        this.gone(connection);
        return {};
      case requests.getConsumerListByGroup:
        return { body: toJson({ consumerIdList: this.members(group).map(([, { id }]) => id) }) };
      case requests.getConsumerConnections:
        return this.connections(group);
      default:
        return this.heartbeat(connection, body);
    }
  }

  private heartbeat(connection: WireConnection, body: Uint8Array): RemotingResponse {
    const { clientID, consumerDataSet = [] } = jsonBody(body, heartbeatShape);
    const before = this.clients.get(connection)?.groups ?? new Map();
    const groups = new Map(consumerDataSet.map((one) => [one.groupName, one]));
    this.clients.set(connection, { id: clientID, groups });
    for (const group of groups.keys()) if (!before.has(group)) this.notifyRebalance(group);
    for (const group of before.keys()) if (!groups.has(group)) this.notifyRebalance(group);
    return { fields: { IS_SUPPORT_HEART_BEAT_V2: "false", IS_SUB_CHANGE: "true" } };
  }

  /** The retry topics that the groups of connected clients do not have yet. */
  missingRetryTopics(): ReadonlySet<string> {
    const groups = [...this.clients.values()].flatMap((client) => [...client.groups.keys()]);
    const topics = groups.filter(isGroupName).map(retryTopicOf);
    const { state } = this.context;
    return new Set(topics.filter((topic) => !state.topics.has(topic) && state.admitsTopic(topic)));
  }

  /** A group's subscription expression for a topic; undefined if it has not subscribed. */
  subscription(group: string, topic: string): string | undefined {
    const [member] = this.members(group);
    const wanted = member?.[1].groups.get(group)?.subscriptionDataSet;
    return wanted?.find((one) => one.topic === topic)?.subString;
  }

  private members(group: string): readonly [WireConnection, Client][] {
    return [...this.clients].filter(([, { groups }]) => groups.has(group));
  }

  private connections(group: string): RemotingResponse {
    const members = this.members(group);
    const about = members[0]?.[1].groups.get(group);
    if (about === undefined)
      return { code: responseCodes.groupOffline, remark: `the consumer group[${group}] not online` };
    return {
      body: toJson({
        connectionSet: members.map(([{ remote }, { id }]) => ({
          clientId: id,
          clientAddr: `${remote.host}:${remote.port}`,
          language: "JAVA",
          version: 479,
        })),
        consumeType: about.consumeType,
        messageModel: about.messageModel,
        consumeFromWhere: about.consumeFromWhere,
        subscriptionTable: Object.fromEntries(
          (about.subscriptionDataSet ?? []).map((one) => [one.topic, one]),
        ),
      }),
    };
  }

  /** Notifies the group's consumers to rebalance the queues. */
  private notifyRebalance(consumerGroup: string): void {
    this.context.events?.emit({ action: "rebalances", about: [aboutConsumerGroup(consumerGroup)] });
    const code = requests.notifyConsumerIdsChanged;
    const notice = {
      code,
      opaque: 0,
      isResponse: false,
      isOneWay: true,
      fields: { consumerGroup },
      body: noBody,
    };
    for (const [connection] of this.members(consumerGroup)) connection.send(encodeCommand(notice));
  }

  gone(connection: WireConnection): void {
    const client = this.clients.get(connection);
    this.clients.delete(connection);
    for (const group of client?.groups.keys() ?? []) this.notifyRebalance(group);
  }

  offsets({ code, fields }: RemotingCommand, reply: Reply): void {
    const { consumerGroup: group = "", topic = "", queueId, commitOffset } = fields;
    const { state, clock, log } = this.context;
    const queue = Number(queueId);
    if (code === requests.queryConsumerOffset) {
      // Consumers commit one-way, and query immediately after a rebalance. The query must not overtake the
      // commit.
      this.flushCommits();
      // A deposed leader may not know the latest offset.
      return log.confirm(reply, () => {
        // A new group starts at the oldest retained message.
        const offset = state.consumed(group, topic, queue) ?? state.queue(topic, queue).first;
        reply({ fields: { offset: String(offset) } });
      });
    }
    const position = { group, topic, queue, offset: Number(commitOffset) };
    if (!state.topics.has(topic))
      return reply({ code: responseCodes.noTopic, remark: `topic ${topic} does not exist` });
    if (!state.admitsPosition(position))
      return reply({
        code: responseCodes.forbidden,
        remark: `this broker group stores at most ${state.capacity.positionsMax} consumer offsets; delete unused topics`,
      });
    this.pendingCommits.push({ position, reply });
    if (this.pendingCommits.length === 1)
      this.commitTimer = clock.at(clock.monotonic() + commitBatchDelay, () => this.flushCommits());
    else if (this.pendingCommits.length === commitBatchMax) this.flushCommits();
  }

  /** Appends the pending commits. A consumer gets its response once its offset is replicated. */
  private flushCommits(): void {
    const { pendingCommits } = this;
    if (pendingCommits.length === 0) return;
    this.commitTimer?.cancel();
    this.pendingCommits = [];
    this.context.log.append([offsetsEntry(pendingCommits.map(({ position }) => position))], (refusal) => {
      for (const { reply } of pendingCommits) reply(refusal ?? {});
    });
  }
}
