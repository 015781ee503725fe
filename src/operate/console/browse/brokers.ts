import type { GroupCounts } from "../../../core/broker/consume/group-counts.ts";
import { requests, responseCodes } from "../../../core/broker/protocol/codes.ts";
import { looseJsonIn } from "../../../core/broker/protocol/loose-json.ts";
import {
  decodeMessages,
  messageBytesMin,
  type StoredMessage,
} from "../../../core/broker/protocol/message.ts";
import { offsetBefore } from "../../../core/broker/protocol/offset-gaps.ts";
import type { Fields, RemotingCommand } from "../../../core/broker/protocol/remoting.ts";
import type { DeadLetterState } from "../../../core/broker/state/dead-letter-states.ts";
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
import type { Cell } from "../../page/api.ts";
import { amountCell, count } from "./cells.ts";
import { requestMsMax } from "./clients.ts";
import { brokerGroupsOf } from "./outages.ts";
import type { Visit } from "./pages.ts";

export type Progress = Queue & ConsumeStats["offsetTable"][string];

/** With the messages per second of the last minute. */
export interface Rated<Row> {
  readonly queues: readonly Row[];
  readonly perSecond: number;
}

const sampledMax = 16;
/** The offsets in one request for the states of dead letters. */
const statesMax = 256;

export const storedBytesOf = ({ body, topic, properties }: StoredMessage): number =>
  messageBytesMin + body.length + topic.length + properties.length;

/** As `mqadmin consumerProgress` counts it. */
export const lagOf = (queues: readonly Progress[]): number =>
  sumOf(queues.map((queue) => Math.max(0, backlogOf(queue))));

/** The requests of the browsers to the leaders of the broker groups. None changes an offset or creates a group. */
export class Brokers {
  private readonly visit: Visit;
  private readonly leaders: readonly RegisteredBroker[];
  /** The groups without a leader. Every result leaves them out. */
  private readonly missing: readonly string[];

  /** @throws CommandFault unless some group has a leader. */
  constructor(visit: Visit) {
    const { leaders, missing } = brokerGroupsOf(visit.snapshot);
    this.visit = visit;
    this.leaders = leaders;
    this.missing = missing;
    if (leaders.length > 0) return;
    const why =
      missing.length === 0
        ? "No broker is registered with a name server."
        : `No broker group has a leader: ${missing.join(", ")}.`;
    throw new CommandFault("unavailable", why, "later");
  }

  get hasOneGroup(): boolean {
    return this.leaders.length + this.missing.length === 1;
  }

  /** A sum over the broker groups, which is a lower bound while some are missing. */
  sumCell(sum: number): Cell {
    return this.missing.length === 0 ? sum : amountCell(`≥ ${count(sum)}`);
  }

  /** For something that no broker has reported. A group that is missing may still have it. */
  absence(kind: string, what: string): CommandFault {
    if (this.missing.length === 0) return new CommandFault(`no-such-${kind}`, `There is no ${what}.`);
    const where = `It may be in a broker group that is down: ${this.missing.join(", ")}.`;
    return new CommandFault("unavailable", `No running broker has the ${what}. ${where}`, "later");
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
    // Older brokers and Apache's lack these requests, and an account may read a topic without its groups.
    const isOptional = code === requests.getGroupCounts || code === requests.getDeadLetterStates;
    if (isOptional && (response.code === unknownRequest || response.code === forbidden)) return undefined;
    if (response.code === responseCodes.noGroup) return undefined;
    const why = response.remark ?? `${address} returned code ${response.code}`;
    throw new CommandFault(response.code === forbidden ? "not-authorised" : "unavailable", why);
  }

  private async fromAll<T>(code: number, fields: Fields = {}): Promise<readonly T[]> {
    const responses = await Promise.all(
      this.leaders.map(({ address }) => this.request(address, code, fields)),
    );
    return responses.flatMap((response) => (response === undefined ? [] : [looseJsonIn<T>(response.body)]));
  }

  topics(): Promise<readonly string[]> {
    return this.visit.clients.list("topics", async () => {
      const servers = this.visit.snapshot.nameServers.filter(({ brokers = [] }) => brokers.length > 0);
      const lists = await Promise.all(
        servers.map(({ name }) => this.request(name, requests.getAllTopics, {})),
      );
      return sorted(
        lists.flatMap((response) => looseJsonIn<{ topicList: string[] }>(response?.body).topicList),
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

  /** The counts of a group, a topic or both. @returns undefined if a broker does not report them. */
  async counts({
    group,
    topic,
  }: {
    readonly group?: string;
    readonly topic?: string | undefined;
  }): Promise<GroupCounts | undefined> {
    const fields = { ...(group && { consumerGroup: group }), ...(topic && { topic }) };
    const responses = await this.fromAll<GroupCounts>(requests.getGroupCounts, fields);
    if (responses.length < this.leaders.length) return undefined;
    const sum = sumGroupCounts(responses);
    // The brokers of the previous release report every group.
    return { ...sum, counts: sum.counts.filter((row) => group === undefined || row.group === group) };
  }

  async isPaused(group: string): Promise<boolean> {
    const settings = await this.fromAll<{ consumeEnable?: boolean }>(requests.getConsumerGroup, { group });
    return settings.some(({ consumeEnable }) => consumeEnable === false);
  }

  /** The states of a group's dead letters in one queue. Empty if the broker does not report them. */
  async deadLetterStates(
    group: string,
    queue: Queue,
    letters: readonly StoredMessage[],
  ): Promise<readonly DeadLetterState[]> {
    const states: DeadLetterState[] = [];
    for (let at = 0; at < letters.length; at += statesMax) {
      const offsets = letters
        .slice(at, at + statesMax)
        .map(({ queueOffset }) => queueOffset)
        .join(" ");
      const response = await this.about(queue, requests.getDeadLetterStates, {
        consumerGroup: group,
        offsets,
      });
      if (response === undefined) return [];
      states.push(...((response.fields["states"]?.split(" ") ?? []) as DeadLetterState[]));
    }
    return states;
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
