import { setTimeout as pause } from "node:timers/promises";
import type { GroupCounts } from "../../core/broker/consume/group-counts.ts";
import { requests, responseCodes } from "../../core/broker/protocol/codes.ts";
import { looseJsonIn } from "../../core/broker/protocol/loose-json.ts";
import {
  downText,
  missingGroupsIn,
  missingHostsIn,
  unseenGroupsIn,
} from "../../core/broker/protocol/missing-groups.ts";
import type { Fields, RemotingCommand } from "../../core/broker/protocol/remoting.ts";
import { RemotingClient } from "../../prod/clients/queues/remoting-client.ts";
import { CommandFault } from "../../prod/platform/process/command-fault.ts";
import { clientKeys } from "../../prod/servers/broker/access/client-keys.ts";
import {
  type Cluster,
  type OffsetTable,
  type Route,
  rowsOf,
  type TopicRow,
} from "../../prod/servers/broker/admin-responses.ts";
import { readClientTls } from "../command/client-tls.ts";
import type { ClientRun } from "./run.ts";

/** A queue of a topic, with its offsets and the leader of its broker group. */
export interface TopicQueue extends TopicRow {
  readonly brokerName: string;
  readonly queueId: number;
  readonly leader: string;
}

export interface Leader {
  readonly brokerName: string;
  readonly cluster: string;
  readonly address: string;
}

interface Listing {
  readonly groups: Route["brokerDatas"];
  /** The names of the groups that are down. */
  readonly down: readonly string[];
}

/** Lets a command go on without a broker group that is down, and receives its name. */
type SkipGroup = (name: string) => void;

const pollMs = 100;

/** Responses that mean that the request had no effect and would fail again. */
const refusals: ReadonlyMap<number, string> = new Map([
  [responseCodes.noTopic, "no-such-topic"],
  [responseCodes.illegalMessage, "bad-arguments"],
  [responseCodes.forbidden, "not-authorised"],
  [responseCodes.unknownRequest, "unsupported"],
]);

const jsonOf = <T>({ body }: RemotingCommand): T => looseJsonIn<T>(body);

/** The requests of `quorumlog topic` to a name server and its brokers. Failures are `CommandFault`s or `LogError`s. */
export class TopicClient {
  private readonly run: ClientRun;
  private readonly nameServer: string;
  private readonly client: RemotingClient;

  constructor(run: ClientRun, nameServer: string) {
    this.run = run;
    this.nameServer = nameServer;
    this.client = new RemotingClient(
      run.tls && { material: readClientTls(run.tls), clientAuth: false },
      clientKeys(),
    );
  }

  /** @param options `accepted` lists the response codes other than success that the caller handles. */
  async request(
    effect: "reads" | "writes",
    address: string,
    code: number,
    fields: Fields,
    { body, accepted = [] }: { readonly body?: Uint8Array; readonly accepted?: readonly number[] } = {},
  ): Promise<RemotingCommand> {
    const sent = this.client.send(address, code, fields, body, this.run.timeoutMs).catch((error: unknown) => {
      // A read has no outcome to be unsure about.
      throw effect === "reads" ? new CommandFault("unavailable", (error as Error).message, "later") : error;
    });
    const response = await this.run.limit(effect, sent);
    if (response.code === responseCodes.success || accepted.includes(response.code)) return response;
    const remark = response.remark ?? `${address} returned code ${response.code}`;
    const refusal = refusals.get(response.code);
    if (refusal !== undefined) throw new CommandFault(refusal, remark);
    throw new CommandFault("unavailable", remark, effect === "writes" ? "unknown" : "later");
  }

  async topics(): Promise<readonly string[]> {
    const response = await this.request("reads", this.nameServer, requests.getAllTopics, {});
    return [...jsonOf<{ topicList: readonly string[] }>(response).topicList].sort();
  }

  private lookUp(topic: string): Promise<RemotingCommand> {
    const options = { accepted: [responseCodes.noTopic] };
    return this.request("reads", this.nameServer, requests.getRouteOfTopic, { topic }, options);
  }

  /** @returns undefined if no running group has the topic. */
  async route(topic: string): Promise<Route | undefined> {
    const response = await this.lookUp(topic);
    return response.code === responseCodes.success ? jsonOf<Route>(response) : undefined;
  }

  private async hostsOf(topic: string): Promise<Listing | undefined> {
    const response = await this.lookUp(topic);
    const { code, fields } = response;
    const down = [...missingHostsIn(fields), ...unseenGroupsIn(fields)].map(({ name }) => name);
    if (code === responseCodes.success) return { groups: jsonOf<Route>(response).brokerDatas, down };
    return down.length === 0 ? undefined : { groups: [], down };
  }

  /** The leaders of the groups that host a topic. It waits for an election in progress, and for a group that is down. */
  leadersOfTopic(topic: string, skip?: SkipGroup): Promise<readonly Leader[]> {
    return this.leaders(async () => {
      const hosts = await this.hostsOf(topic);
      if (hosts !== undefined) return hosts;
      // The name server learns the topics from the leaders, so it cannot know of any during an election.
      await this.leadersOfCluster(undefined, () => undefined);
      const again = await this.hostsOf(topic);
      if (again !== undefined) return again;
      const text = `topic ${topic} does not exist\nCreate it with \`quorumlog topic create ${topic}\`.`;
      throw new CommandFault("no-such-topic", text);
    }, skip);
  }

  /** As `leadersOfTopic`, for a cluster's groups, or for all groups. */
  leadersOfCluster(cluster: string | undefined, skip?: SkipGroup): Promise<readonly Leader[]> {
    return this.leaders(async () => {
      const response = await this.request("reads", this.nameServer, requests.getClusterInfo, {});
      const [running, missing] = [
        Object.values(jsonOf<Cluster>(response).brokerAddrTable),
        missingGroupsIn(response.fields),
      ];
      const isWanted = (group: { readonly cluster: string }): boolean =>
        group.cluster === (cluster ?? group.cluster);
      const all = [...running, ...missing];
      if (all.some(isWanted) || all.length === 0)
        return { groups: running.filter(isWanted), down: missing.filter(isWanted).map(({ name }) => name) };
      const known = [...new Set(all.map((group) => group.cluster))].join(", ");
      throw new CommandFault("no-such-cluster", `there is no cluster ${cluster}; available: ${known}`);
    }, skip);
  }

  private async leaders(
    find: () => Promise<Listing>,
    skip: SkipGroup | undefined,
  ): Promise<readonly Leader[]> {
    let leaders: readonly Leader[] = [];
    let down: readonly string[] = [];
    const failure = (): string =>
      down[0] === undefined ? "a broker group has no leader, or no broker is registered" : downText(down[0]);
    await this.until(failure, "later", async () => {
      const listing = await find();
      const { groups } = listing;
      down = listing.down;
      leaders = groups.flatMap(({ brokerName, cluster, brokerAddrs: { "0": address } }) =>
        address === undefined ? [] : [{ brokerName, cluster, address }],
      );
      return (
        groups.length > 0 && leaders.length === groups.length && (skip !== undefined || down.length === 0)
      );
    });
    for (const name of down) skip?.(name);
    return leaders;
  }

  /** Polls within the time limit. @throws CommandFault unavailable, with `failure` as its message. */
  async until(
    failure: () => string,
    retry: "later" | "unknown",
    holds: () => Promise<boolean>,
  ): Promise<void> {
    const deadline = performance.now() + this.run.timeoutMs;
    while (!(await holds())) {
      if (performance.now() >= deadline) throw new CommandFault("unavailable", failure(), retry);
      await pause(pollMs);
    }
  }

  async queues(topic: string, skip?: SkipGroup): Promise<readonly TopicQueue[]> {
    const queues: TopicQueue[] = [];
    for (const { address } of await this.leadersOfTopic(topic, skip)) {
      const response = await this.request("reads", address, requests.getTopicStats, { topic });
      for (const row of rowsOf([jsonOf<OffsetTable<TopicRow>>(response)]))
        queues.push({ ...row, leader: address });
    }
    return queues;
  }

  /** One response for each broker group. @param topic if undefined, all topics. */
  async groupCounts(topic: string | undefined): Promise<readonly GroupCounts[]> {
    const leaders = await (topic === undefined
      ? this.leadersOfCluster(undefined)
      : this.leadersOfTopic(topic));
    const fields = topic === undefined ? {} : { topic };
    const options = { accepted: [responseCodes.unknownRequest] };
    return await Promise.all(
      leaders.map(async ({ address, brokerName }) => {
        const response = await this.request("reads", address, requests.getGroupCounts, fields, options);
        if (response.code === responseCodes.success) return jsonOf<GroupCounts>(response);
        const text = `the brokers of ${brokerName} do not count the messages of consumer groups`;
        throw new CommandFault("unsupported", `${text}\nUpgrade them, or use \`mqadmin consumerProgress\`.`);
      }),
    );
  }

  /** Removes a deleted topic's route. Ours forgets it automatically; Apache's name server needs the request. */
  async forget(topic: string): Promise<void> {
    await this.request("writes", this.nameServer, requests.deleteTopicInNameService, { topic });
  }

  close(): Promise<void> {
    return this.client.close();
  }
}
