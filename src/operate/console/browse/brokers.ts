import type { GroupCount, GroupCounts } from "../../../core/broker/consume/group-counts.ts";
import { requests, responseCodes } from "../../../core/broker/protocol/codes.ts";
import { looseJson } from "../../../core/broker/protocol/loose-json.ts";
import {
  decodeMessages,
  messageBytesMin,
  type StoredMessage,
} from "../../../core/broker/protocol/message.ts";
import { offsetBefore } from "../../../core/broker/protocol/offset-gaps.ts";
import type { Fields, RemotingCommand } from "../../../core/broker/protocol/remoting.ts";
import { CommandFault } from "../../../prod/platform/process/command-fault.ts";
import {
  backlogOf,
  type ConsumeStats,
  type OffsetTable,
  type Queue,
  retained,
  rowsOf,
  sumGroupCounts,
  sumOf,
  type TopicRow,
} from "../../../prod/servers/broker/admin-responses.ts";
import type { RegisteredBroker } from "../../inspect/snapshot.ts";
import { requestMsMax } from "./clients.ts";
import type { Visit } from "./pages.ts";

export type Progress = Queue & ConsumeStats["offsetTable"][string];

/** With the messages per second of the last minute. */
export interface Rated<Row> {
  readonly queues: readonly Row[];
  readonly perSecond: number;
}

const sampledMax = 16;

export const storedBytesOf = ({ body, topic, properties }: StoredMessage): number =>
  messageBytesMin + body.length + topic.length + properties.length;

/** As `mqadmin consumerProgress` counts it. */
export const lagOf = (queues: readonly Progress[]): number =>
  sumOf(queues.map((queue) => Math.max(0, backlogOf(queue))));

/** The requests of the browsers to the leaders of all broker groups. None changes an offset or creates a group. */
export class Brokers {
  private readonly visit: Visit;
  private readonly leaders: readonly RegisteredBroker[];
  /** By topic. The groups on a page share these requests. */
  private readonly topicCounts = new Map<string, Promise<GroupCounts>>();

  /** @throws CommandFault unless every group has a leader: sums over some of them would be wrong. */
  constructor(visit: Visit) {
    const registered = visit.snapshot.nameServers.flatMap(({ brokers = [] }) => brokers);
    const groups = new Set(registered.map(({ group }) => group));
    if (groups.size === 0)
      throw new CommandFault("unavailable", "No broker is registered with a name server.", "later");
    this.visit = visit;
    this.leaders = [...groups].sort().map((name) => {
      const leader = registered.find(({ group, isLeader }) => group === name && isLeader);
      if (leader === undefined)
        throw new CommandFault("unavailable", `Broker group ${name} has no leader.`, "later");
      return leader;
    });
  }

  /** @returns undefined if the broker does not have the topic, or has no statistics of it. */
  private async request(address: string, code: number, fields: Fields): Promise<RemotingCommand | undefined> {
    const response = await this.visit.clients.remoting.send(address, code, fields, undefined, requestMsMax);
    const { success, noTopic, forbidden, unknownRequest, pullNotFound, pullOffsetMoved, pullAgain } =
      responseCodes;
    if (response.code === success) return response;
    if ([noTopic, pullNotFound, pullOffsetMoved, pullAgain].some((code) => code === response.code))
      return undefined;
    if (code === requests.viewStatistics && response.code !== forbidden) return undefined;
    // Older brokers and Apache's have no counts, and an account may read a group without all of its topics.
    if (
      code === requests.getGroupCounts &&
      [unknownRequest, forbidden].some((code) => code === response.code)
    )
      return undefined;
    const why = response.remark ?? `${address} returned code ${response.code}`;
    throw new CommandFault(response.code === forbidden ? "not-authorised" : "unavailable", why);
  }

  private async fromAll<T>(code: number, fields: Fields = {}): Promise<readonly T[]> {
    const responses = await Promise.all(
      this.leaders.map(({ address }) => this.request(address, code, fields)),
    );
    return responses.flatMap((response) =>
      response === undefined ? [] : [looseJson<T>(new TextDecoder().decode(response.body))],
    );
  }

  topics(): Promise<readonly string[]> {
    return this.visit.clients.list("topics", async () => {
      const servers = this.visit.snapshot.nameServers.filter(({ brokers = [] }) => brokers.length > 0);
      const lists = await Promise.all(
        servers.map(({ name }) => this.request(name, requests.getAllTopics, {})),
      );
      return sorted(
        lists.flatMap(
          (response) =>
            looseJson<{ topicList: string[] }>(new TextDecoder().decode(response?.body)).topicList,
        ),
      );
    });
  }

  consumerGroups(): Promise<readonly string[]> {
    return this.visit.clients.list("consumer groups", async () => {
      const tables = await this.fromAll<{ subscriptionGroupTable: object }>(requests.getAllConsumerGroups);
      return sorted(tables.flatMap((table) => Object.keys(table.subscriptionGroupTable)));
    });
  }

  async consumerGroupsOf(topic: string): Promise<readonly string[]> {
    const lists = await this.fromAll<{ groupList: string[] }>(requests.getGroupsOfTopic, { topic });
    return sorted(lists.flatMap(({ groupList }) => groupList));
  }

  async topic(topic: string): Promise<Rated<Queue & TopicRow>> {
    const tables = await this.fromAll<OffsetTable<TopicRow> & { topicPutTps?: number }>(
      requests.getTopicStats,
      { topic },
    );
    return { queues: rowsOf(tables), perSecond: sumOf(tables.map(({ topicPutTps = 0 }) => topicPutTps)) };
  }

  /** Brokers do not record a topic's size. This is the mean of the last day's messages, or else of the latest few. */
  async meanBytes(queues: readonly (Queue & TopicRow)[]): Promise<number> {
    const queue = queues.find((candidate) => retained(candidate) > 0);
    if (queue === undefined) return 0;
    const total = async (statsName: string): Promise<number> => {
      const all = await this.fromAll<{ statsDay: { sum: number } }>(requests.viewStatistics, {
        statsName,
        statsKey: queue.topic,
      });
      return sumOf(all.map(({ statsDay }) => statsDay.sum));
    };
    const [bytes, messages] = await Promise.all([total("TOPIC_PUT_SIZE"), total("TOPIC_PUT_NUMS")]);
    if (messages >= Math.min(sampledMax, retained(queue))) return bytes / messages;
    const sample = await this.pull(
      queue,
      Math.max(queue.minOffset, offsetBefore(queue, queue.maxOffset, sampledMax)),
      sampledMax,
    );
    return sumOf(sample.map(storedBytesOf)) / Math.max(1, sample.length);
  }

  /** @param topic by default, every topic that the group reads. */
  async progress(consumerGroup: string, topic?: string): Promise<Rated<Progress>> {
    const tables = await this.fromAll<ConsumeStats>(requests.getConsumeStats, {
      consumerGroup,
      ...(topic && { topic }),
    });
    return { queues: rowsOf(tables), perSecond: sumOf(tables.map(({ consumeTps }) => consumeTps)) };
  }

  /** A group's counts on some topics. @returns undefined if the brokers cannot report all of them. */
  async counts(group: string, topics: readonly string[]): Promise<readonly GroupCount[] | undefined> {
    const all = await Promise.all(topics.map((topic) => this.countsOf(topic)));
    if (all.some(({ isTruncated }) => isTruncated)) return undefined;
    return all.flatMap(({ counts }) => counts.filter((row) => row.group === group));
  }

  private countsOf(topic: string): Promise<GroupCounts> {
    return this.topicCounts.getOrInsertComputed(topic, () =>
      this.fromAll<GroupCounts>(requests.getGroupCounts, { topic }).then((responses) =>
        responses.length < this.leaders.length
          ? { counts: [], isTruncated: true }
          : sumGroupCounts(responses),
      ),
    );
  }

  private about({ brokerName, topic, queueId }: Queue, code: number, fields: Fields) {
    const address = this.leaders.find(({ group }) => group === brokerName)?.address ?? "";
    return this.request(address, code, { topic, queueId: `${queueId}`, ...fields });
  }

  async offsetAt(queue: Queue, time: number): Promise<number> {
    const response = await this.about(queue, requests.searchOffsetByTime, { timestamp: `${time}` });
    return Number(response?.fields["offset"] ?? 0);
  }

  async pull(queue: Queue, offset: number, most: number): Promise<readonly StoredMessage[]> {
    const fields = { queueOffset: `${offset}`, maxMsgNums: `${most}`, sysFlag: "4", subscription: "*" };
    const response = await this.about(queue, requests.pullMessage, fields);
    return response === undefined ? [] : decodeMessages(response.body);
  }
}

const sorted = (names: readonly string[]): readonly string[] => [...new Set(names)].sort();
