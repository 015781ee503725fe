import { delayPropertyNames } from "../produce/delay.ts";
import { defaultTraceTopic, propertyNames, requests, sysFlags } from "../protocol/codes.ts";
import { propertiesOf } from "../protocol/message.ts";
import type { Fields, RemotingCommand } from "../protocol/remoting.ts";
import { jsonBody, list, optional, record, text } from "../protocol/shapes.ts";
import { originsOf } from "../state/origins.ts";

/** A right that an account needs for a request while `aclEnable` is set. */
export type Need =
  | { readonly kind: "admin" }
  /** To read a message of the topic `name` that is now in the system topic `holder`. */
  | { readonly kind: "origin"; readonly name: string; readonly holder: string }
  /** `trace` is to send one ordinary message to the topic for traces. */
  | { readonly kind: "publish" | "trace" | "subscribe" | "group"; readonly name: string };

/** All the rights that a request needs, given valid header fields. @throws InvalidRequest */
export type Access = (request: Pick<RemotingCommand, "fields" | "body">) => readonly Need[];

export const publish = (name: string): Need => ({ kind: "publish", name });
export const subscribe = (name: string): Need => ({ kind: "subscribe", name });
export const joinGroup = (name: string): Need => ({ kind: "group", name });

/** What reading a message needs besides `SUB` on the topic that holds it. */
export const needsToRead = (holder: string, message: Uint8Array): readonly Need[] =>
  originsOf(holder, message).map((name) => ({ kind: "origin", name, holder }));

const adminOnly: Access = () => [{ kind: "admin" }];
const anyAccount: Access = () => [];
const publisher =
  (field: string): Access =>
  ({ fields }) => [publish(fields[field] ?? "")];
/** The parameters are the names of the header's fields. */
const sender =
  (topic: string, sysFlag: string, properties: string, batch: string): Access =>
  ({ fields }) => {
    const name = fields[topic] ?? "";
    if (name !== defaultTraceTopic || fields[batch] === "true") return [publish(name)];
    const known = propertiesOf(fields[properties] ?? "");
    const waits =
      (Number(fields[sysFlag]) & sysFlags.transaction) !== 0 ||
      [propertyNames.transaction, ...delayPropertyNames].some((one) => known.has(one));
    return [{ kind: waits ? "publish" : "trace", name }];
  };
const subscriber: Access = ({ fields }) => [subscribe(fields["topic"] ?? "")];
/** Handlers read the group from either field, so both count. */
const groupsIn = ({ consumerGroup, group }: Fields): readonly Need[] =>
  [consumerGroup, group].flatMap((name) => (name === undefined ? [] : [joinGroup(name)]));
const member: Access = ({ fields }) => groupsIn(fields);
const consumer: Access = (request) => [
  joinGroup(request.fields["consumerGroup"] ?? ""),
  ...subscriber(request),
];

const counts: Access = (request) => {
  if (request.fields["topic"] !== undefined) return subscriber(request);
  return (request.fields["consumerGroup"] === undefined ? adminOnly : member)(request);
};

/** The key is `TOPIC` or `TOPIC@GROUP`, except for the figures of the whole broker. */
const statistics: Access = ({ fields: { statsName = "", statsKey = "" } }) => {
  const [topic = "", ...groups] = statsKey.split("@");
  return statsName.startsWith("BROKER_") ? [] : [subscribe(topic), ...groups.map(joinGroup)];
};

/** These shapes only extract names. The handlers enforce the limits. */
const anyName = text(Number.MAX_SAFE_INTEGER);
const topics = optional(list(record({ topic: anyName }), Number.MAX_SAFE_INTEGER));
const heartbeatNames = record({
  consumerDataSet: optional(
    list(record({ groupName: anyName, subscriptionDataSet: topics }), Number.MAX_SAFE_INTEGER),
  ),
});
const lockNames = record({ consumerGroup: optional(anyName), mqSet: topics });

const groupAndTopics = (group: string, named: readonly { readonly topic: string }[] = []): Need[] => [
  joinGroup(group),
  ...named.map(({ topic }) => subscribe(topic)),
];
const heartbeat: Access = ({ body }) =>
  (jsonBody(body, heartbeatNames).consumerDataSet ?? []).flatMap((one) =>
    groupAndTopics(one.groupName, one.subscriptionDataSet),
  );
const locks: Access = ({ body }) => {
  const { consumerGroup = "", mqSet } = jsonBody(body, lockNames);
  return groupAndTopics(consumerGroup, mqSet);
};

/**
 * What each request of a broker needs. A request that is not listed needs an admin account. A handler that
 * finds a message by its offset must also check the message's topic, with `Reply.refusalOf`.
 */
const accessByCode: ReadonlyMap<number, Access> = new Map([
  [requests.sendMessage, sender("topic", "sysFlag", "properties", "batch")],
  [requests.sendMessageV2, sender("b", "f", "i", "m")],
  [requests.sendBatch, publisher("b")],
  [requests.sendKeyedBatch, publisher("b")],
  [requests.sendReply, publisher("topic")],
  [requests.sendReplyV2, publisher("b")],
  [requests.endTransaction, anyAccount],
  [requests.pollTransactionChecks, publisher("topic")],
  [requests.pullMessage, consumer],
  [requests.litePullMessage, consumer],
  [requests.popMessage, consumer],
  [requests.ackMessage, consumer],
  [requests.ackMessages, consumer],
  [requests.changeInvisibleTime, consumer],
  [requests.withdrawPop, consumer],
  [requests.replayDeadLetter, consumer],
  [requests.resolveDeadLetter, consumer],
  [requests.getDeadLetterStates, consumer],
  [requests.listRetries, consumer],
  [requests.startGroup, consumer],
  [requests.getGroupCounts, counts],
  [requests.listParkedLeases, consumer],
  [
    requests.sendMessageBack,
    (request) => (request.fields["extraInfo"] === undefined ? member : consumer)(request),
  ],
  [requests.queryConsumerOffset, consumer],
  [requests.updateConsumerOffset, consumer],
  [requests.heartBeat, heartbeat],
  [requests.checkFilter, anyAccount],
  [requests.unregisterClient, member],
  [requests.lockQueues, locks],
  [requests.unlockQueues, locks],
  [requests.getConsumerListByGroup, member],
  [requests.getConsumerConnections, member],
  [requests.getSubscription, member],
  [requests.getConsumeStats, member],
  [requests.getConsumerGroup, member],
  [requests.getTopicsOfGroup, member],
  [requests.getMaxOffset, subscriber],
  [requests.getMinOffset, subscriber],
  [requests.getEarliestStoreTime, subscriber],
  [requests.searchOffsetByTime, subscriber],
  [requests.getTopicStats, subscriber],
  [requests.getGroupsOfTopic, subscriber],
  [requests.queryMessage, subscriber],
  [requests.viewMessageById, anyAccount],
  // Name servers give the same facts to every client.
  [requests.getTopicConfig, anyAccount],
  [requests.getAllTopicConfig, anyAccount],
  [requests.getBrokerRuntimeInfo, anyAccount],
  [requests.getSystemTopicsOfBroker, anyAccount],
  [requests.viewStatistics, statistics],
  // These show every group, and the broker's paths and peers.
  [requests.getAllConsumeStats, adminOnly],
  [requests.getBrokerConfig, adminOnly],
]);

export const accessOf = (code: number): Access => accessByCode.get(code) ?? adminOnly;

/**
 * What a client needs to receive a broker's request. Any account may join a producer group, but the check of a
 * transaction contains its message.
 */
export const needsOfRecipient = ({
  code,
  fields,
}: Pick<RemotingCommand, "code" | "fields">): readonly Need[] =>
  code === requests.checkTransaction ? [publish(fields["topic"] ?? "")] : [];
