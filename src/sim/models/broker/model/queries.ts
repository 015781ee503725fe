import { requests } from "../../../../core/broker/protocol/codes.ts";
import type { Topic } from "../../../../core/broker/state/entries.ts";
import { codes } from "./codes.ts";
import type { Frame } from "./frames.ts";
import { type Expected, noTopic, offsetResponse } from "./responses.ts";
import { type Queue, type Queued, retained, type StateModel } from "./state.ts";

/** The offset of the first retained message that satisfies `test`, or else the queue's end. */
export function firstOffset(queue: Queue, test: (one: Queued) => boolean): number {
  const found = retained(queue).findIndex(test);
  return found < 0 ? queue.all.length : queue.first + found;
}

/** Of the stretches of messages from a time on, the start of the one that comes closest to it by over a second. */
export function offsetByTime(queue: Queue, wanted: number, now: number): number {
  const times = retained(queue).map(({ time }) => time);
  let best = { offset: queue.all.length, time: Number.POSITIVE_INFINITY };
  for (let start = 0, end = 0; start <= times.length; start = end + 1) {
    for (end = start; end < times.length && (times[end] as number) >= wanted;) end++;
    const time = start === times.length ? now : Math.min(...times.slice(start, end));
    if (time + 1_000 < best.time) best = { offset: queue.first + start, time };
  }
  return best.offset;
}

const timeAt = ({ first, all }: Queue, offset: number): number =>
  offset < first ? 0 : (all[offset]?.time ?? 0);

const configOf = ({ name, readQueues, writeQueues, permission, order, attributes }: Topic): object => ({
  topicName: name,
  readQueueNums: readQueues,
  writeQueueNums: writeQueues,
  perm: permission,
  topicFilterType: "SINGLE_TAG",
  topicSysFlag: 0,
  order: order === true,
  attributes: { ...attributes },
});

function progressOf(state: StateModel, group: string, queue: Queue): object {
  const { topic, id, first, all } = queue;
  const subscription = state.subscription(group, topic);
  const pullOffset = subscription?.next[id] ?? state.committed(group, topic, id) ?? first;
  const open = (subscription?.open ?? []).filter((one) => one.queue === id);
  const consumerOffset = open.reduce((least, { offset }) => Math.min(least, offset), pullOffset);
  return {
    brokerOffset: all.length,
    consumerOffset,
    pullOffset,
    lastTimestamp: timeAt(queue, consumerOffset - 1),
  };
}

/** Messages per second. */
export interface Rates {
  put(topic: string): number;
  get(group: string, topics: readonly string[]): number;
}

/** The response to a request that only looks at the state. Undefined for other requests. */
export function query(
  state: StateModel,
  brokerName: string,
  { code, fields }: Frame,
  rates: Rates,
  now: number,
): Expected | undefined {
  const {
    topic = "",
    queueId = "0",
    timestamp = "0",
    group: named = "",
    consumerGroup: group = named,
  } = fields;
  const queue = state.queue(topic, Number(queueId));
  const known = state.topics.get(topic);
  const readers = () => [...state.offsets.values(), ...state.subscriptions.values()];
  const topicsOfGroup = () =>
    [...new Set(readers().flatMap((one) => (one.group === group ? [one.topic] : [])))].filter((name) =>
      state.topics.has(name),
    );
  const table = (queues: readonly Queue[], row: (one: Queue) => object): object =>
    Object.fromEntries(
      queues.map((one) => [JSON.stringify({ brokerName, queueId: one.id, topic: one.topic }), row(one)]),
    );
  switch (code) {
    case requests.getMaxOffset:
      return offsetResponse(queue.all.length);
    case requests.getMinOffset:
      return offsetResponse(queue.first);
    case requests.searchOffsetByTime:
      return offsetResponse(
        fields["boundaryType"] === "UPPER"
          ? Math.max(queue.first, offsetByTime(queue, Number(timestamp) + 1, now) - 1)
          : offsetByTime(queue, Number(timestamp), now),
      );
    case requests.getEarliestStoreTime:
      return { code: codes.success, fields: { timestamp: String(queue.all[queue.first]?.time ?? -1) } };
    case requests.getTopicConfig:
      return known === undefined ? noTopic : { code: codes.success, json: configOf(known) };
    case requests.getAllTopicConfig: {
      const topicConfigTable = Object.fromEntries(
        [...state.topics].map(([name, one]) => [name, configOf(one)]),
      );
      return { code: codes.success, json: { topicConfigTable } };
    }
    case requests.getGroupsOfTopic: {
      const groupList = [...new Set(readers().flatMap((one) => (one.topic === topic ? [one.group] : [])))];
      return { code: codes.success, json: { groupList } };
    }
    case requests.getTopicsOfGroup:
      return { code: codes.success, json: { topicList: topicsOfGroup() } };
    case requests.getTopicStats: {
      const offsetTable = table(state.readQueues(topic), (one) => ({
        minOffset: one.first,
        maxOffset: one.all.length,
        lastUpdateTimestamp: timeAt(one, one.all.length - 1),
      }));
      return known === undefined
        ? noTopic
        : { code: codes.success, json: { offsetTable, topicPutTps: rates.put(topic) } };
    }
    case requests.getConsumeStats: {
      const topics = topicsOfGroup().filter((name) => topic === "" || name === topic);
      const queues = topics.flatMap((name) => state.readQueues(name));
      return {
        code: codes.success,
        json: {
          consumeTps: rates.get(group, topics),
          offsetTable: table(queues, (one) => progressOf(state, group, one)),
        },
      };
    }
    default:
      return undefined;
  }
}
