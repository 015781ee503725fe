import { requests, responseCodes } from "../../core/broker/protocol/codes.ts";
import { looseJson } from "../../core/broker/protocol/loose-json.ts";
import type { Fields, RemotingCommand } from "../../core/broker/protocol/remoting.ts";
import type { RegisteredBroker } from "../../inspect/snapshot.ts";
import { CommandFault } from "../../prod/base/command-fault.ts";
import {
  type ConsumeStats,
  type OffsetTable,
  type Queue,
  rowsOf,
  type TopicRow,
} from "../../prod/broker/admin-responses.ts";
import { requestMsMax } from "./clients.ts";
import type { Visit } from "./pages.ts";

export type Progress = Queue & ConsumeStats["offsetTable"][string];

/** As `mqadmin consumerProgress` counts it. */
export const lagOf = (queues: readonly Progress[]): number =>
  queues.reduce(
    (sum, { brokerOffset, consumerOffset }) => sum + Math.max(0, brokerOffset - consumerOffset),
    0,
  );

/** The requests of the browsers to the leaders of all broker groups. None changes an offset or creates a group. */
export class Brokers {
  private readonly visit: Visit;
  private readonly leaders: readonly RegisteredBroker[];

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

  /** @returns undefined if the broker does not have the topic. */
  private async request(address: string, code: number, fields: Fields): Promise<RemotingCommand | undefined> {
    const response = await this.visit.clients.remoting.send(address, code, fields, undefined, requestMsMax);
    const { success, noTopic, forbidden, pullNotFound, pullOffsetMoved, pullAgain } = responseCodes;
    if (response.code === success) return response;
    if ([noTopic, pullNotFound, pullOffsetMoved, pullAgain].some((code) => code === response.code))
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

  async queues(topic: string): Promise<readonly (Queue & TopicRow)[]> {
    return rowsOf(await this.fromAll<OffsetTable<TopicRow>>(requests.getTopicStats, { topic }));
  }

  /** @param topic by default, every topic that the group reads. */
  async progress(consumerGroup: string, topic?: string): Promise<readonly Progress[]> {
    return rowsOf(
      await this.fromAll<ConsumeStats>(requests.getConsumeStats, { consumerGroup, ...(topic && { topic }) }),
    );
  }

  /** @returns the encoded messages. */
  async pull(
    { brokerName, topic, queueId }: Queue,
    offset: number,
    most: number,
  ): Promise<Uint8Array | undefined> {
    const address = this.leaders.find(({ group }) => group === brokerName)?.address ?? "";
    const fields = {
      topic,
      queueId: `${queueId}`,
      queueOffset: `${offset}`,
      maxMsgNums: `${most}`,
      sysFlag: "4",
      subscription: "*",
    };
    return (await this.request(address, requests.pullMessage, fields))?.body;
  }
}

const sorted = (names: readonly string[]): readonly string[] => [...new Set(names)].sort();
