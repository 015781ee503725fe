import { type BrokerContext, tooManyTopics } from "../context.ts";
import { queuesMax } from "../limits.ts";
import { forceAttribute, responseCodes } from "../protocol/codes.ts";
import type { Fields } from "../protocol/remoting.ts";
import { outcomeUnknown, type RemotingResponse, type Reply, refuse } from "../protocol/remoting-server.ts";
import { name, topicName } from "../protocol/request-rules.ts";
import {
  boolean,
  InvalidRequest,
  integer,
  jsonBody,
  list,
  optional,
  record,
  validEntries,
} from "../protocol/shapes.ts";
import type { BrokerState } from "../state/broker-state.ts";
import { isRefusal, refusals, type Topic, topicEntry } from "../state/entries.ts";
import { orderHazardOf, type ResizeHazard, removesQueues, resizeHazardOf } from "../state/resize-hazards.ts";

/** RocketMQ's topic attributes, without the values that ask for behaviour that we do not have. */
const allowed: ReadonlyMap<string, readonly string[]> = new Map([
  ["message.type", ["UNSPECIFIED", "NORMAL", "FIFO", "DELAY", "TRANSACTION", "MIXED"]],
  ["cleanup.policy", ["DELETE"]],
  ["queue.type", ["SimpleCQ"]],
  ["reserve.time", ["-1"]],
]);

/** @returns changes such as `+message.type=FIFO` and `-queue.type`. */
const changesIn = ({ attributes = "" }: Fields): readonly string[] =>
  attributes.split(",").filter((change) => change !== "");

function attributesAfter(current: Fields, changes: readonly string[]): ReadonlyMap<string, string> {
  const attributes = new Map(Object.entries(current));
  for (const change of changes.filter((one) => one !== forceAttribute)) {
    const [, sign, key = "", value = ""] = /^([+-])([^=]*)=?(.*)$/.exec(change) ?? [];
    const values = allowed.get(key);
    if (values === undefined)
      throw new InvalidRequest(
        `an attribute must be +NAME=VALUE or -NAME, where NAME is one of ${[...allowed.keys()].join(", ")}`,
      );
    if (sign === "-") attributes.delete(key);
    else if (values.includes(value)) attributes.set(key, value);
    else throw new InvalidRequest(`the attribute ${key} supports only ${values.join(", ")}`);
  }
  return attributes;
}

/** The topic that an `updateTopic` request describes. @throws InvalidRequest */
function updatedTopic(current: Topic | undefined, fields: Fields): Topic {
  const { topic: name = "", readQueueNums = "8", writeQueueNums = "8", perm = "6", order } = fields;
  const attributes = attributesAfter(current?.attributes ?? {}, changesIn(fields));
  return {
    name,
    readQueues: Number(readQueueNums),
    writeQueues: Number(writeQueueNums),
    permission: Number(perm),
    ...((order === undefined ? current?.order : order === "true") && { order: true }),
    ...(attributes.size > 0 && { attributes: Object.fromEntries(attributes) }),
  };
}

const existed: RemotingResponse = { fields: { existed: "true" } };

function howToForce(current: Topic, topic: Topic): string {
  const remedy = removesQueues(current, topic)
    ? `Removing read queues cannot be forced. To force a change of the write queues, keep the ${current.readQueues} read queues and`
    : "To change it anyway,";
  return `${remedy} add the attribute ${forceAttribute} (mqadmin updateTopic -a ${forceAttribute})`;
}

const unsettledText = ({ group }: ResizeHazard): string =>
  group === undefined ? "that no consumer group has read" : `that the group ${group} has not finished`;

const reorderingText = (hazard: ResizeHazard): string =>
  `queue ${hazard.queue} may have ordered messages ${unsettledText(hazard)}, and later ones could overtake them. ` +
  "Stop the producers, wait until the groups have no lag, and repeat the change";

/** Our own field in a topic's statistics: why its message groups must not move to another broker group now. */
export function unfinishedField(state: BrokerState, name: string): Fields {
  const topic = state.topics.get(name);
  const hazard = topic && orderHazardOf(state, topic);
  return hazard === undefined ? {} : { unfinished: reorderingText(hazard) };
}

function describeHazard({ name, readQueues }: Topic, hazard: ResizeHazard): string {
  const { kind, queue } = hazard;
  if (kind === "reorders")
    return `cannot change the number of queues of topic ${name}: ${reorderingText(hazard)}`;
  const problem =
    kind === "strands"
      ? `it has messages ${unsettledText(hazard)}, and they would become unreachable`
      : "every consumer group has finished its messages, but a group that starts later or is reset would skip them";
  return (
    `cannot remove queue ${queue} of topic ${name}: ${problem}. ` +
    `Reduce only the write queues to ${readQueues}, and the read queues once those messages have expired`
  );
}

/**
 * A forced entry is applied unchecked, so it must not remove a queue. Entries that are not applied yet may add a
 * message to any queue of the topic, or create the topic with more queues.
 */
function mayForce(state: BrokerState, topic: Topic): boolean {
  const current = state.topics.get(topic.name);
  return current !== undefined && !removesQueues(current, topic);
}

/** @returns why a change that is not forced is unsafe now. */
function refusalOf(state: BrokerState, topic: Topic): RemotingResponse | undefined {
  const current = state.topics.get(topic.name);
  if (current === undefined) return undefined;
  const hazard = resizeHazardOf(state, topic);
  return (
    hazard &&
    refuse(responseCodes.illegalOperation, `${describeHazard(topic, hazard)}. ${howToForce(current, topic)}`)
  );
}

/** Creates or changes topics. @param updates the fields of one `updateTopic` request each. @throws InvalidRequest */
export function updateTopics({ state, log }: BrokerContext, updates: readonly Fields[], reply: Reply): void {
  const topics = updates.map((fields) => updatedTopic(state.topics.get(fields["topic"] ?? ""), fields));
  const isForced = topics.map(
    (topic, at) => changesIn(updates[at] ?? {}).includes(forceAttribute) && mayForce(state, topic),
  );
  // Our queue client creates one topic at a time, and must not change one that another client has just created.
  const ifAbsent = updates[0]?.["ifAbsent"] === "true";
  if (ifAbsent && topics.some(({ name }) => state.topics.has(name))) return reply(existed);
  if (!topics.every(({ name }) => state.admitsTopic(name))) return reply(tooManyTopics);
  for (const [at, topic] of topics.entries()) {
    const refusal = isForced[at] ? undefined : refusalOf(state, topic);
    if (refusal !== undefined) return reply(refusal);
  }
  const entries = topics.map((topic, at) =>
    topicEntry({ ...topic, ...(isForced[at] && { isForced: true }), ...(ifAbsent && { ifAbsent }) }),
  );
  log.append(entries, (refusal, applied) => {
    if (refusal !== undefined) return reply(refusal);
    const rejected = topics.find((_, at) => isRefusal(applied[at]?.outcome, refusals.stale));
    if (rejected !== undefined && ifAbsent) return reply(existed);
    if (rejected !== undefined) {
      const others = topics.length > 1 ? "; other topics of the request may have been changed" : "";
      const remark = `topic ${rejected.name} was not changed, because it has just received messages that the change could strand or reorder${others}. Repeat the request`;
      return reply(refuse(responseCodes.illegalOperation, remark));
    }
    const isKnown = applied.every(({ outcome }) => outcome !== undefined);
    reply(isKnown ? {} : outcomeUnknown("the result of the change is no longer known"));
  });
}

const listedTopicsMax = 1_024;
const queueCount = integer(1, queuesMax);
const topicList = record({
  topicConfigList: list(
    record({
      topicName,
      readQueueNums: queueCount,
      writeQueueNums: queueCount,
      perm: integer(0, 7),
      order: optional(boolean),
      attributes: optional(validEntries(name, name, 0)),
    }),
    listedTopicsMax,
  ),
});

/** The body of an `updateTopicList` request, as the fields of one `updateTopic` per topic. @throws InvalidRequest */
export function topicUpdatesIn(body: Uint8Array): readonly Fields[] {
  return jsonBody(body, topicList).topicConfigList.map((config) => ({
    topic: config.topicName,
    readQueueNums: String(config.readQueueNums),
    writeQueueNums: String(config.writeQueueNums),
    perm: String(config.perm),
    order: String(config.order === true),
    attributes: [...(config.attributes ?? [])].map((change) => change.join("=")).join(","),
  }));
}
