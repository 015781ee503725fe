import { concatBytes } from "../base/bytes.ts";
import { propertyNames, requests, responseCodes } from "./codes.ts";
import type { ConsumeQueue } from "./consume-queue.ts";
import type { BrokerContext } from "./context.ts";
import type { Topic } from "./entries.ts";
import { toJson } from "./entries.ts";
import { readable } from "./long-properties.ts";
import { decodeMessage, propertiesOf } from "./message.ts";
import type { Fields, RemotingCommand } from "./remoting.ts";
import type { RemotingResponse, Reply } from "./remoting-server.ts";
import { boolean, integer, jsonBody, optional, record } from "./shapes.ts";

const encoder = new TextEncoder();
/** A search by key scans this many messages, newest first. */
const searchedMax = 100_000;
const searchBatchSize = 64;
const foundMax = 64;

/** A queue as a map key. RocketMQ writes entire objects as keys. */
const queueJson = (brokerName: string, topic: string, queueId: number): string =>
  JSON.stringify({ brokerName, queueId, topic });

export const topicConfig = ({ name, readQueues, writeQueues, permission }: Topic): object => ({
  topicName: name,
  readQueueNums: readQueues,
  writeQueueNums: writeQueues,
  perm: permission,
  topicFilterType: "SINGLE_TAG",
  topicSysFlag: 0,
  order: false,
  attributes: {},
});

/** Handles the queries that `mqadmin` sends to a group's leader. */
export class AdminRequests {
  private readonly context: BrokerContext;

  constructor(context: BrokerContext) {
    this.context = context;
  }

  handle({ code, fields, body }: RemotingCommand, reply: Reply): void {
    const { topic = "", group = "", consumerGroup = group } = fields;
    const { state } = this.context;
    switch (code) {
      case requests.getTopicStats:
        return reply(this.topicStats(topic));
      case requests.getConsumeStats:
        return reply(this.consumeStats(consumerGroup, topic));
      case requests.getTopicConfig: {
        const known = state.topics.get(topic);
        return reply(known === undefined ? noTopic(topic) : { body: toJson(topicConfig(known)) });
      }
      case requests.getAllTopicConfig: {
        const topicConfigTable = Object.fromEntries(
          [...state.topics].map(([name, one]) => [name, topicConfig(one)]),
        );
        return reply({ body: toJson({ topicConfigTable }) });
      }
      case requests.getGroupsOfTopic:
        return reply({ body: toJson({ groupList: [...this.groups(topic)] }) });
      case requests.getTopicsOfGroup:
        return reply({ body: toJson({ topicList: this.topicsOf(consumerGroup) }) });
      case requests.createConsumerGroup:
        return reply(checkGroupSettings(body));
      case requests.viewMessageById:
        return this.view(Number(fields["offset"]), reply);
      case requests.queryMessage:
        return this.search(fields, reply);
      default:
        return reply({ code: responseCodes.unknownRequest, remark: `request type ${code} not supported` });
    }
  }

  private groups(topic: string): ReadonlySet<string> {
    const { state } = this.context;
    const groups = new Set(state.deliveries.ofTopic(topic).map(({ group }) => group));
    for (const one of state.positions()) if (one.topic === topic) groups.add(one.group);
    return groups;
  }

  /** Takes one pass over the consumer offsets, however many topics there are. */
  private topicsOf(group: string): readonly string[] {
    const { state } = this.context;
    const committed = new Set<string>();
    for (const one of state.positions()) if (one.group === group) committed.add(one.topic);
    return [...state.topics.keys()].filter(
      (topic) => committed.has(topic) || state.deliveries.has(group, topic),
    );
  }

  private topicStats(topic: string): RemotingResponse {
    const { state, name } = this.context;
    if (!state.topics.has(topic)) return noTopic(topic);
    const rows = state.queuesOf(topic).map((queue, id) => {
      const { first: minOffset, end: maxOffset } = queue;
      const lastUpdateTimestamp = queue.at(maxOffset - 1)?.storedAt ?? 0;
      return `${queueJson(name, topic, id)}:${JSON.stringify({ lastUpdateTimestamp, maxOffset, minOffset })}`;
    });
    return { body: encoder.encode(`{"offsetTable":{${rows.join(",")}},"topicPutTps":0}`) };
  }

  /** @param only a single topic, or empty for every topic that the group reads. */
  private consumeStats(group: string, only: string): RemotingResponse {
    const { state, name } = this.context;
    const rows: string[] = [];
    for (const topic of this.topicsOf(group)) {
      if (only !== "" && topic !== only) continue;
      const popped = state.deliveries.ofTopic(topic).find((one) => one.group === group);
      for (const [id, queue] of state.queuesOf(topic).entries()) {
        const pullOffset = popped?.next[id] ?? state.consumed(group, topic, id) ?? queue.first;
        const open = popped?.open.filter((one) => one.queue === id).map(({ offset }) => offset) ?? [];
        const consumerOffset = Math.min(pullOffset, ...open);
        const lastTimestamp = queue.at(consumerOffset - 1)?.storedAt ?? 0;
        const row = { brokerOffset: queue.end, consumerOffset, lastTimestamp, pullOffset };
        rows.push(`${queueJson(name, topic, id)}:${JSON.stringify(row)}`);
      }
    }
    return { body: encoder.encode(`{"consumeTps":0,"offsetTable":{${rows.join(",")}}}`) };
  }

  private view(commitLogOffset: number, reply: Reply): void {
    this.context.log.readFor(reply, [commitLogOffset], 1, ([message]) => {
      if (message === undefined)
        return reply({
          code: responseCodes.systemError,
          remark: `there is no message at offset ${commitLogOffset}`,
        });
      reply({ body: readable(message, this.offsetOf(message, commitLogOffset), commitLogOffset) });
    });
  }

  private offsetOf(message: Uint8Array, commitLogOffset: number): number {
    const { topic, queue } = decodeMessage(message);
    return this.context.state.queue(topic, queue).queueOffsetAt(commitLogOffset);
  }

  private search({ topic = "", key = "", maxNum, beginTimestamp, endTimestamp }: Fields, reply: Reply): void {
    const { state, log, clock } = this.context;
    if (!state.topics.has(topic)) return reply(noTopic(topic));
    const countMax = Math.min(foundMax, Math.max(1, Number(maxNum) || 32));
    const candidates = newestFirst(state.queuesOf(topic), {
      from: Number(beginTimestamp) || 0,
      to: Number(endTimestamp) || Number.MAX_SAFE_INTEGER,
    });
    const { responseBytesMax } = state.capacity;
    const found: Uint8Array[] = [];
    let bytes = 0;
    const finish = (): void =>
      reply(
        found.length > 0
          ? {
              fields: { indexLastUpdateTimestamp: "0", indexLastUpdatePhyoffset: "0" },
              body: concatBytes(found),
            }
          : { code: responseCodes.notFound, remark: "can not find message, maybe time range not correct" },
      );
    const scan = (some: Candidate[]): void => {
      while (some.length < searchBatchSize) {
        const { value } = candidates.next();
        if (value === undefined) break;
        some.push(value);
      }
      if (some.length === 0) return finish();
      const commitLogOffsets = some.map(({ commitLogOffset }) => commitLogOffset);
      log.readFor(reply, commitLogOffsets, responseBytesMax, (messages) => {
        for (const [at, message] of messages.entries()) {
          const { offset = -1, commitLogOffset = -1 } = some[at] ?? {};
          if (message === undefined || !hasKey(message, key)) continue;
          bytes += message.length;
          if (found.length > 0 && bytes > responseBytesMax) return finish();
          if (found.push(readable(message, offset, commitLogOffset)) === countMax) return finish();
        }
        clock.soon(reply.guard(() => scan(some.slice(messages.length))));
      });
    };
    scan([]);
  }
}

interface Candidate {
  readonly commitLogOffset: number;
  readonly offset: number;
}

/** The newest `searchedMax` messages of all queues that were stored between two times. */
function* newestFirst(
  queues: readonly ConsumeQueue[],
  { from, to }: { readonly from: number; readonly to: number },
): Generator<Candidate, undefined> {
  const cursors = queues.map((queue) => {
    const [first, offset] = [queue.offsetAt(from), queue.offsetAt(to + 1) - 1];
    return { queue, first, offset, place: offset < first ? -1 : (queue.at(offset)?.commitLogOffset ?? -1) };
  });
  for (let left = cursors.length === 0 ? 0 : searchedMax; left > 0; left--) {
    const newest = cursors.reduce((a, b) => (b.place > a.place ? b : a));
    const { queue, first, offset, place: commitLogOffset } = newest;
    if (commitLogOffset < 0) return;
    yield { commitLogOffset, offset };
    newest.offset -= 1;
    newest.place = offset === first ? -1 : (queue.at(offset - 1)?.commitLogOffset ?? -1);
  }
}

const noTopic = (topic: string): RemotingResponse => ({
  code: responseCodes.noTopic,
  remark: `topic ${topic.slice(0, 255)} does not exist`,
});

function hasKey(message: Uint8Array, key: string): boolean {
  const properties = propertiesOf(decodeMessage(message).properties);
  const keys = (properties.get(propertyNames.keys) ?? "").split(" ");
  return properties.get(propertyNames.uniqueId) === key || keys.includes(key);
}

const groupShape = record({
  consumeEnable: optional(boolean),
  retryMaxTimes: optional(integer(-1, 2 ** 31)),
});

/**
 * Groups are created automatically and always have RocketMQ's default settings, so any others are refused.
 */
function checkGroupSettings(body: Uint8Array): RemotingResponse {
  const { consumeEnable = true, retryMaxTimes = 16 } = jsonBody(body, groupShape);
  if (consumeEnable && retryMaxTimes === 16) return {};
  return {
    code: responseCodes.systemError,
    remark: "only the default group settings are supported: consumeEnable=true, retryMaxTimes=16",
  };
}
