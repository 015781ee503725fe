import { pageSize } from "../../base/page-size.ts";
import type { Task } from "../../base/task.ts";
import { pause } from "../../io/pause.ts";
import { lagOf, progressOf, type QueueProgress, storeTimeAt } from "../consume/consumer-progress.ts";
import { type BrokerContext, noTopic } from "../context.ts";
import { defaultTopic, requests, responseCodes } from "../protocol/codes.ts";
import type { RemotingCommand } from "../protocol/remoting.ts";
import { type RemotingResponse, type Reply, refuse } from "../protocol/remoting-server.ts";
import { type Topic, toJson } from "../state/entries.ts";
import { respondAfter } from "../steps.ts";
import { configResponse, updateConfig } from "./config-requests.ts";
import { unfinishedField } from "./topic-updates.ts";

const encoder = new TextEncoder();
/** Rows of a lag query that are computed in one turn. */
const rowsPerTurn = 1_024;

/** A larger response would not fit in a frame. */
const rowsMax = 100_000;

/** A queue as a map key. RocketMQ writes entire objects as keys. */
export const queueJson = (brokerName: string, topic: string, queueId: number): string =>
  JSON.stringify({ brokerName, queueId, topic });

export const topicConfig = ({
  name,
  readQueues,
  writeQueues,
  permission,
  order,
  attributes,
}: Topic): object => ({
  topicName: name,
  readQueueNums: readQueues,
  writeQueueNums: writeQueues,
  perm: permission,
  topicFilterType: "SINGLE_TAG",
  topicSysFlag: 0,
  order: order ?? false,
  attributes: attributes ?? {},
});

/** Handles the queries that `mqadmin` sends to a group's leader. */
export class AdminRequests {
  private readonly context: BrokerContext;

  constructor(context: BrokerContext) {
    this.context = context;
  }

  /** The response to a request that followers serve too; undefined for another request. */
  local({ code, body }: RemotingCommand): RemotingResponse | undefined {
    const { operation, messaging } = this.context;
    switch (code) {
      case requests.getBrokerConfig:
        return configResponse(operation.config);
      case requests.updateBrokerConfig:
        return updateConfig(operation.config, body);
      case requests.getSystemTopicsOfBroker:
        return { body: toJson({ topicList: [defaultTopic, ...messaging.systemTopics] }) };
      // These ask RocketMQ to start a daily task early. Retention and the merging of the index run continuously.
      case requests.cleanExpiredQueues:
      case requests.cleanUnusedTopics:
      case requests.deleteExpiredLog:
        return {};
      default:
        return undefined;
    }
  }

  handle({ code, fields }: RemotingCommand, reply: Reply): void {
    const { topic = "", group = "", consumerGroup = group } = fields;
    const { state } = this.context;
    switch (code) {
      case requests.getTopicStats:
        return reply({
          ...this.topicStats(topic),
          ...(fields["checksOrder"] === "true" && { fields: unfinishedField(state, topic) }),
        });
      case requests.getConsumeStats:
        return respondAfter(reply, this.consumeStats(consumerGroup, topic));
      case requests.getAllConsumeStats:
        return respondAfter(reply, this.allConsumeStats());
      case requests.viewStatistics: {
        const { statsName = "", statsKey = "" } = fields;
        const found = this.context.statistics.view(statsName, statsKey);
        // The exporter and the dashboard take this code to mean that there was no traffic.
        return reply(
          found === undefined
            ? refuse(responseCodes.systemError, `this broker has not counted ${statsName} for ${statsKey}`)
            : { body: toJson(found) },
        );
      }
      case requests.getTopicConfig: {
        const known = state.topics.get(topic);
        return reply(known === undefined ? noTopic(topic) : { body: toJson(topicConfig(known)) });
      }
      case requests.getAllTopicConfig: {
        const topicConfigTable = Object.fromEntries(
          [...state.topics].map(([name, topic]) => [name, topicConfig(topic)]),
        );
        return reply({ body: toJson({ topicConfigTable }) });
      }
      case requests.getGroupsOfTopic:
        return reply({ body: toJson({ groupList: [...state.readers.groupsOf(topic).keys()] }) });
      case requests.getTopicsOfGroup:
        return reply({ body: toJson({ topicList: this.topicsOf(consumerGroup) }) });
      default:
        return reply({ code: responseCodes.unknownRequest, remark: `request type ${code} not supported` });
    }
  }

  private topicsOf(group: string): readonly string[] {
    const { readers, topics } = this.context.state;
    return [...readers.topicsOf(group).keys()].filter((topic) => topics.has(topic));
  }

  private topicStats(topic: string): RemotingResponse {
    const { state, name, statistics } = this.context;
    if (!state.topics.has(topic)) return noTopic(topic);
    const { clientOffsets } = state;
    const rows = state.queuesOf(topic).map((queue, id) => {
      const [minOffset, maxOffset] = [queue.first, queue.end].map((offset) =>
        clientOffsets.toClient(queue, offset),
      );
      const lastUpdateTimestamp = queue.newest.storedAt;
      return `${queueJson(name, topic, id)}:${JSON.stringify({ lastUpdateTimestamp, maxOffset, minOffset, ...clientOffsets.describe(queue) })}`;
    });
    return {
      body: encoder.encode(`{"offsetTable":{${rows.join(",")}},"topicPutTps":${statistics.putRate(topic)}}`),
    };
  }

  /** @param only a single topic, or empty for every topic that the group reads. */
  private *consumeStats(group: string, only: string): Task<RemotingResponse> {
    const { state, clock, statistics } = this.context;
    const topics = this.topicsOf(group).filter((topic) => only === "" || topic === only);
    const rate = statistics.getRate(group, topics);
    const progress = [];
    let turnEnd = pageSize(rowsPerTurn);
    for (const topic of topics) {
      if (progress.push(...progressOf(state, group, topic)) < turnEnd) continue;
      turnEnd = progress.length + pageSize(rowsPerTurn);
      yield* pause(clock, 0);
    }
    return { body: encoder.encode(yield* this.statsJson(progress, rate)) };
  }

  /** RocketMQ's `ConsumeStats`. */
  private *statsJson(progress: readonly QueueProgress[], rate: number): Task<string> {
    const { name, clock } = this.context;
    const { clientOffsets } = this.context.state;
    const rows: string[] = [];
    for (const { queue, consumerOffset, pullOffset } of progress) {
      const lastTimestamp = yield* storeTimeAt(this.context, queue, consumerOffset - 1);
      const row = JSON.stringify({
        brokerOffset: clientOffsets.toClient(queue, queue.end),
        consumerOffset: clientOffsets.toClient(queue, consumerOffset),
        lastTimestamp,
        pullOffset: clientOffsets.toClient(queue, pullOffset),
        ...clientOffsets.describe(queue),
      });
      if (rows.push(`${queueJson(name, queue.topic, queue.id)}:${row}`) % pageSize(rowsPerTurn) === 0)
        yield* pause(clock, 0);
    }
    return `{"consumeTps":${rate},"offsetTable":{${rows.join(",")}}}`;
  }

  /** RocketMQ's `ConsumeStatsList`: for each group, the progress on each of its topics. */
  private *allConsumeStats(): Task<RemotingResponse> {
    const { state, clock, statistics, address } = this.context;
    const groups: string[] = [];
    let [rows, turnEnd, lag, inFlight] = [0, pageSize(rowsPerTurn), 0, 0];
    for (const group of [...state.readers.groups()]) {
      const topics: string[] = [];
      for (const topic of this.topicsOf(group)) {
        const progress = progressOf(state, group, topic);
        rows += progress.length;
        if (rows > rowsMax)
          return refuse(
            responseCodes.systemError,
            `there are over ${rowsMax} offsets; query one group at a time`,
          );
        for (const queueProgress of progress) {
          lag += lagOf(queueProgress);
          inFlight += queueProgress.pullOffset - queueProgress.consumerOffset;
        }
        topics.push(yield* this.statsJson(progress, statistics.getRate(group, [topic])));
        if (rows < turnEnd) continue;
        turnEnd = rows + pageSize(rowsPerTurn);
        yield* pause(clock, 0);
      }
      groups.push(`{${JSON.stringify(group)}:[${topics.join(",")}]}`);
    }
    const totals = `"brokerAddr":"${address.ip}:${address.port}","totalDiff":${lag},"totalInflightDiff":${inFlight}`;
    return { body: encoder.encode(`{"consumeStatsList":[${groups.join(",")}],${totals}}`) };
  }
}
