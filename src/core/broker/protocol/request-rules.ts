import type { Permission } from "../../io/wire.ts";
import { type Access, accessOf } from "../access/needs.ts";
import {
  expressionBytesMax,
  nameBytesMax,
  propertiesBytesMax,
  queueIdMax,
  queuesMax,
  receiptsMax,
} from "../limits.ts";
import { isBrowsing } from "./browsing.ts";
import { isGroupName, requests, responseCodes, topicNameRule } from "./codes.ts";
import { errorField } from "./failure.ts";
import type { Fields } from "./remoting.ts";
import { decimal, matching, optional, record, type Shape, text } from "./shapes.ts";

/** What a request must satisfy before its handler sees it. A request without a rule reaches no handler. */
export interface RequestRule {
  /** The role that the client's certificate needs. A function receives fields that have not been validated. */
  readonly needs: Permission | ((fields: Fields) => Permission);
  /** The rights that the client's account needs. Name servers have no accounts. */
  readonly access?: Access;
  /** Validates the header fields. A handler validates the body itself, with `jsonBody`. */
  readonly fields: Shape<unknown>;
  /** The response code for an invalid request. */
  readonly invalid: number;
}
export type RequestRules = ReadonlyMap<number, RequestRule>;

type FieldShapes = { readonly [name: string]: Shape<unknown> };
const rule = (
  needs: RequestRule["needs"],
  fields: FieldShapes = {},
  invalid: number = responseCodes.systemError,
): RequestRule => ({
  needs,
  fields: record(fields),
  invalid,
});

export const name: Shape<string> = text(nameBytesMax);
export const topicName: Shape<string> = matching(
  (value) => topicNameRule.test(value),
  "1 to 127 letters, digits or characters of %|_-",
);
export const groupName: Shape<string> = matching(
  isGroupName,
  "1 to 120 letters, digits or characters of %|_-",
);
/** `QUEUE:OFFSET:ATTEMPT`. */
export const isReceipt = (value: string): boolean => /^\d{1,5}:\d{1,15}:\d{1,9}$/.test(value);
export const isAddress = (value: string): boolean =>
  Number(/^[\w.:%[\]-]{1,255}:(\d{1,5})$/.exec(value)?.[1]) <= 65_535;

const intMax = 2 ** 31 - 1;
const int = optional(decimal(-intMax - 1, intMax));
/** Clients pass Long.MAX_VALUE for "no limit". Such a number is compared, never stored. */
const long = optional(decimal(-(2 ** 63), 2 ** 63));
const natural = decimal(0, Number.MAX_SAFE_INTEGER);
const queueId = decimal(0, queueIdMax);
const expression = optional(text(expressionBytesMax));
export const invisibleMsMax: number = 12 * 3_600_000;
const invisibleTime = decimal(0, invisibleMsMax);
const receipt = {
  consumerGroup: groupName,
  topic: name,
  extraInfo: matching(isReceipt, "a receipt, QUEUE:OFFSET:ATTEMPT"),
  // See `ParkedLeases`.
  parkedFor: optional(name),
  attemptId: optional(name),
  error: errorField,
};
const receipts = matching((value) => {
  const all = value.split(" ", receiptsMax + 1);
  return all.length <= receiptsMax && all.every(isReceipt);
}, `1 to ${receiptsMax} receipts, separated by spaces`);
const offsets = matching(
  (value) => value.length <= 17 * receiptsMax && /^\d{1,16}( \d{1,16})*$/.test(value),
  "offsets, separated by spaces",
);
const subscription = { consumerGroup: groupName, topic: name };
const resolution = matching(
  (value) => value === "replayed" || value === "discarded",
  "replayed or discarded",
);
const cursor = matching(
  (value) => /^[01]:\d{1,5}:\d{1,15}$/.test(value),
  "the cursor of an earlier response",
);
export const receiptFields: Shape<unknown> = record(receipt);

/** Maps the long field names of a send to the single letters that newer clients use. */
export const shortSendNames = {
  topic: "b",
  defaultTopic: "c",
  defaultTopicQueueNums: "d",
  queueId: "e",
  sysFlag: "f",
  bornTimestamp: "g",
  flag: "h",
  properties: "i",
  reconsumeTimes: "j",
  maxReconsumeTimes: "l",
  batch: "m",
} as const;
type SendField = keyof typeof shortSendNames;

function sendRule(nameOf: (field: SendField) => string): RequestRule {
  const orEmpty =
    (shape: Shape<unknown>): Shape<unknown> =>
    (value, path) =>
      value === "" || value === undefined ? undefined : shape(value, path);
  const shapes: { readonly [field in SendField]: Shape<unknown> } = {
    topic: topicName,
    defaultTopic: optional(name),
    defaultTopicQueueNums: orEmpty(int),
    queueId: orEmpty(int),
    sysFlag: orEmpty(int),
    bornTimestamp: orEmpty(natural),
    flag: orEmpty(int),
    properties: optional(text(propertiesBytesMax)),
    reconsumeTimes: orEmpty(decimal(0, intMax)),
    maxReconsumeTimes: orEmpty(int),
    batch: optional(name),
  };
  const named = Object.entries(shapes).map(([field, shape]) => [nameOf(field as SendField), shape]);
  return rule("append", Object.fromEntries(named), responseCodes.illegalMessage);
}

const shortSend = sendRule((field) => shortSendNames[field]);
const pull = rule((fields) => (isBrowsing(fields) ? "read" : "append"), {
  topic: name,
  consumerGroup: optional(name),
  queueId,
  queueOffset: decimal(-(2 ** 63), 2 ** 63),
  sysFlag: int,
  maxMsgNums: int,
  maxMsgBytes: int,
  suspendTimeoutMillis: long,
  subscription: expression,
  expressionType: optional(name),
});
const ofQueue = { topic: name, queueId: optional(queueId) };
const ofTopic = rule("read", { topic: name });
const ofGroup = rule("read", { consumerGroup: optional(name), group: optional(name), topic: optional(name) });
const ofConsumer = { consumerGroup: name, clientId: name };
const offsetMessageId = matching(
  (value) => /^([\da-f]{16}|[\da-f]{40})000[\da-f]{13}$/i.test(value),
  "the id that a broker gave to a message (offsetMsgId)",
);
const queueCount = optional(decimal(1, queuesMax));

/**
 * `read` changes no group. Consuming needs `append`, and so does a heartbeat: a member takes its share of a group's
 * queues or transaction checks, and may replace its filter.
 * List a new request in access/needs.ts too, or only admin accounts may send it.
 */
const brokerRequests: RequestRules = new Map([
  [requests.sendMessage, sendRule((field) => field)],
  [requests.sendMessageV2, shortSend],
  [requests.sendBatch, shortSend],
  [requests.sendKeyedBatch, shortSend],
  [requests.sendReply, sendRule((field) => field)],
  [requests.sendReplyV2, shortSend],
  [
    requests.endTransaction,
    rule("append", {
      producerGroup: name,
      commitLogOffset: natural,
      commitOrRollback: decimal(0, 12),
      msgId: optional(name),
      transactionId: optional(name),
    }),
  ],
  [
    requests.pollTransactionChecks,
    rule("append", { topic: name, pollTime: natural, producerId: optional(name) }),
  ],
  [requests.pullMessage, pull],
  [requests.litePullMessage, pull],
  [
    requests.popMessage,
    rule(
      "append",
      {
        consumerGroup: groupName,
        topic: name,
        maxMsgNums: int,
        maxMsgBytes: int,
        invisibleTime,
        pollTime: long,
        // A pop that can be withdrawn waits for `longPollTime` instead.
        popId: optional(name),
        longPollTime: long,
        // Its `popId` is unique among all clients, and is withdrawn with `isLost` if the response does not arrive.
        reportsLoss: optional(name),
        awaitResume: optional(name),
        maxReconsumeTimes: int,
        exp: expression,
        expType: optional(name),
      },
      responseCodes.illegalMessage,
    ),
  ],
  [
    requests.withdrawPop,
    rule(
      "append",
      { consumerGroup: groupName, topic: name, popId: name, isLost: optional(name) },
      responseCodes.illegalMessage,
    ),
  ],
  [requests.replayDeadLetter, rule("append", receipt, responseCodes.illegalMessage)],
  [
    requests.resolveDeadLetter,
    rule("append", { ...subscription, queueId, offset: natural, resolution }, responseCodes.illegalMessage),
  ],
  [
    requests.getDeadLetterStates,
    rule("read", { ...subscription, queueId, offsets }, responseCodes.illegalMessage),
  ],
  [
    requests.listRetries,
    rule("read", { ...subscription, cursor: optional(cursor) }, responseCodes.illegalMessage),
  ],
  [
    requests.startGroup,
    rule("append", { ...subscription, timestamp: optional(natural) }, responseCodes.illegalMessage),
  ],
  [requests.getGroupCounts, rule("read", { topic: optional(name), consumerGroup: optional(groupName) })],
  [requests.listParkedLeases, rule("append", { consumerGroup: groupName, topic: name, parkedFor: name })],
  [
    requests.ackMessages,
    rule("append", { consumerGroup: groupName, topic: name, receipts }, responseCodes.illegalMessage),
  ],
  [requests.ackMessage, rule("append", receipt, responseCodes.staleReceipt)],
  [
    requests.changeInvisibleTime,
    rule(
      "append",
      { ...receipt, invisibleTime, retry: optional(name), unstarted: optional(name) },
      responseCodes.illegalMessage,
    ),
  ],
  [
    requests.sendMessageBack,
    rule("append", {
      group: optional(groupName),
      offset: optional(natural),
      delayLevel: int,
      maxReconsumeTimes: int,
    }),
  ],
  [requests.queryConsumerOffset, rule("read", { consumerGroup: name, topic: name, queueId })],
  [
    requests.updateConsumerOffset,
    rule("append", { consumerGroup: groupName, topic: name, queueId, commitOffset: natural }),
  ],
  [requests.heartBeat, rule("append")],
  [requests.checkFilter, rule("read")],
  [requests.unregisterClient, rule("read")],
  [requests.lockQueues, rule("append")],
  [requests.unlockQueues, rule("append")],
  [requests.getConsumerListByGroup, ofGroup],
  [requests.getConsumerConnections, ofGroup],
  [requests.getProducerConnections, rule("read", { producerGroup: name })],
  [requests.getAllProducers, rule("read")],
  [requests.getSubscription, rule("read", { group: name, topic: name })],
  [requests.getConsumerRunningInfo, rule("admin", ofConsumer)],
  [requests.consumeDirectly, rule("admin", { ...ofConsumer, msgId: offsetMessageId })],
  [requests.getConsumeStats, ofGroup],
  [requests.getTopicsOfGroup, ofGroup],
  [requests.getMaxOffset, rule("read", ofQueue)],
  [requests.getMinOffset, rule("read", ofQueue)],
  [requests.getEarliestStoreTime, rule("read", ofQueue)],
  [requests.searchOffsetByTime, rule("read", { ...ofQueue, timestamp: long, boundaryType: optional(name) })],
  [requests.getTopicStats, ofTopic],
  [requests.getTopicConfig, ofTopic],
  [requests.getGroupsOfTopic, ofTopic],
  [requests.getAllTopicConfig, rule("read")],
  [requests.getBrokerRuntimeInfo, rule("read")],
  [requests.getSystemTopicsOfBroker, rule("read")],
  [requests.viewStatistics, rule("read", { statsName: name, statsKey: text(2 * nameBytesMax) })],
  [requests.getAllConsumeStats, rule("read")],
  [requests.getBrokerConfig, rule("admin")],
  [requests.updateBrokerConfig, rule("admin")],
  [requests.viewMessageById, rule("read", { offset: natural })],
  [
    requests.queryMessage,
    rule("read", {
      topic: name,
      key: text(propertiesBytesMax),
      maxNum: int,
      beginTimestamp: long,
      endTimestamp: long,
    }),
  ],
  [
    requests.createTopic,
    rule("admin", {
      topic: topicName,
      readQueueNums: queueCount,
      writeQueueNums: queueCount,
      perm: optional(decimal(0, 7)),
      attributes: optional(name),
    }),
  ],
  [requests.createTopics, rule("admin")],
  [requests.cleanExpiredQueues, rule("admin")],
  [requests.cleanUnusedTopics, rule("admin")],
  [requests.deleteExpiredLog, rule("admin")],
  [requests.queryConsumeQueue, rule("read", { ...ofQueue, index: natural, count: decimal(1, intMax) })],
  [requests.deleteTopicInBroker, rule("admin", { topic: name })],
  [requests.createConsumerGroup, rule("admin")],
  [requests.createConsumerGroups, rule("admin")],
  [requests.deleteConsumerGroup, rule("admin", { groupName })],
  [requests.getConsumerGroup, rule("read", { group: name })],
  [requests.getAllConsumerGroups, rule("read")],
  [
    requests.resetOffset,
    rule("admin", {
      group: groupName,
      topic: name,
      timestamp: decimal(-(2 ** 63), 2 ** 63),
      queueId: int,
      offset: long,
    }),
  ],
  [requests.cloneOffsets, rule("admin", { srcGroup: name, destGroup: groupName, topic: optional(name) })],
]);

export const brokerRules: RequestRules = new Map(
  [...brokerRequests].map(([code, rule]) => [code, { ...rule, access: accessOf(code) }]),
);

export const nameServerRules: RequestRules = new Map([
  [
    requests.registerBroker,
    rule("node", {
      brokerName: name,
      brokerAddr: matching(isAddress, "HOST:PORT"),
      clusterName: name,
      brokerId: natural,
      quorumlogGroupId: optional(text(64)),
      quorumlogFollowerId: optional(natural),
    }),
  ],
  [requests.unregisterBroker, rule("node", { brokerAddr: text(2 * nameBytesMax) })],
  [requests.getClusterInfo, rule("read")],
  [requests.getRouteOfTopic, ofTopic],
  [requests.getAllTopics, rule("read")],
  [requests.getTopicsByCluster, rule("read", { cluster: name })],
  [requests.deleteTopicInNameService, rule("admin")],
  [requests.getSystemTopicsOfNameServer, rule("read")],
  [requests.getUnitTopics, rule("read")],
  [requests.getUnitSubscribedTopics, rule("read")],
  [requests.getUnitSubscribedOtherTopics, rule("read")],
  [requests.putValue, rule("admin", { namespace: name, key: name, value: text(propertiesBytesMax) })],
  [requests.getValue, rule("read", { namespace: name, key: name })],
  [requests.deleteValue, rule("admin", { namespace: name, key: name })],
  [requests.getValues, rule("read", { namespace: name })],
  [requests.wipeWritePermission, rule("admin", { brokerName: name })],
  [requests.forgetBrokerGroup, rule("admin", { brokerName: name })],
  [requests.addWritePermission, rule("admin", { brokerName: name })],
  [requests.getNameServerConfig, rule("admin")],
  [requests.updateNameServerConfig, rule("admin")],
]);
