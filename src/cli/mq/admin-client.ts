import { LogError } from "../../core/base/errors.ts";
import { requests, responseCodes } from "../../core/broker/protocol/codes.ts";
import { looseJsonIn } from "../../core/broker/protocol/loose-json.ts";
import type { Fields } from "../../core/broker/protocol/remoting.ts";
import { settingsOf } from "../../prod/clients/common/tls-options.ts";
import { RemotingClient } from "../../prod/clients/queues/remoting-client.ts";
import { UsageError } from "../../prod/platform/process/usage-error.ts";
import { readTls } from "../../prod/platform/tls/tls-files.ts";
import type { WireTls } from "../../prod/platform/wire/wire-tcp.ts";
import { clientKeys } from "../../prod/servers/broker/access/client-keys.ts";
import type { Cluster, Route } from "../../prod/servers/broker/admin-responses.ts";
import type { DashArguments, DashOption } from "../command/options.ts";

export type Options = DashArguments["options"];

export interface AdminCommand {
  readonly about: string;
  readonly options: readonly DashOption[];
  readonly run: (admin: Admin, options: Options) => Promise<void>;
}
export type AdminCommands = { readonly [name: string]: AdminCommand };

export const print = (text: string): void => void process.stdout.write(`${text}\n`);
export const namesrv: DashOption = {
  short: "n",
  long: "namesrvAddr",
  value: "host:port",
  about: "the name server; by default NAMESRV_ADDR, or 127.0.0.1:9876",
};
export const option = (short: string, long: string, value: string, about: string): DashOption => ({
  short,
  long,
  value,
  about,
});
export const topicOption: DashOption = option("t", "topic", "name", "the topic; required");
export const clusterOption: DashOption = option(
  "c",
  "clusterName",
  "name",
  "on all groups of this cluster; required",
);
export const targetOptions: readonly DashOption[] = [
  option("b", "brokerAddr", "host:port", "on this broker"),
  option("c", "clusterName", "name", "on all groups of this cluster; required without -b"),
];

/** Prints columns that are as wide as their content. */
export function printTable(head: readonly string[], rows: readonly (readonly (string | number)[])[]): void {
  const all = [head, ...rows.map((row) => row.map(String))];
  const widths = head.map((_, at) => all.reduce((most, row) => Math.max(most, row[at]?.length ?? 0), 0));
  for (const row of all) print(columns(row.map((text, at) => [text, widths[at] ?? 0])));
}

/** Parses a time as RocketMQ's tools do. @throws UsageError */
export function timeOf(text: string): number {
  if (text === "now") return Date.now();
  if (/^\d{1,15}$/.test(text)) return Number(text);
  const [, day, time, ms] = /^(\d{4}-\d\d-\d\d)#(\d\d:\d\d:\d\d):(\d{3})$/.exec(text) ?? [];
  const at = day === undefined ? Number.NaN : Date.parse(`${day}T${time}.${ms}`);
  // Date.parse takes February 31 for a day in March.
  if (new Date(at).getDate() === Number(day?.slice(-2))) return at;
  throw new UsageError(
    `${JSON.stringify(text)} is not a time; allowed: now, milliseconds, or yyyy-MM-dd#HH:mm:ss:SSS`,
  );
}

/** Formats columns by width. A negative width aligns to the right. */
export const columns = (cells: readonly (readonly [text: string, width: number])[], gap = "  "): string =>
  cells
    .map(([text, width]) => (width < 0 ? text.padStart(-width) : text.padEnd(width)))
    .join(gap)
    .trimEnd();

/** Formats a time as RocketMQ does. */
export function timeText(ms: number, withMs = true): string {
  const at = new Date(ms - new Date(ms).getTimezoneOffset() * 60_000).toISOString();
  return at
    .slice(0, withMs ? 23 : 19)
    .replace("T", " ")
    .replace(".", ",");
}

/** A broker group that hosts a topic. */
interface TopicGroup {
  readonly name: string;
  readonly queues: number;
  /** The leader's address. */
  readonly address: string | undefined;
}
export type GroupWithLeader = TopicGroup & { readonly address: string };
const hasLeader = (group: TopicGroup): group is GroupWithLeader => group.address !== undefined;

const certificates = {
  ca: "QUORUMLOG_CLIENT_CA",
  cert: "QUORUMLOG_CLIENT_CERT",
  key: "QUORUMLOG_CLIENT_KEY",
};

/** Reads the same variables as `quorumlog log`. @throws LogError bad-configuration. */
function clientTls(): WireTls | undefined {
  const named = (name: keyof typeof certificates) => process.env[certificates[name]] || undefined;
  const [ca, cert, key] = [named("ca"), named("cert"), named("key")];
  if (ca === undefined) return undefined;
  const files = { ca, ...(cert === undefined ? {} : { cert }), ...(key === undefined ? {} : { key }) };
  const settings = settingsOf(files, (name) => ({ key: certificates[name], origin: "environment" }));
  return { material: readTls(settings), clientAuth: false };
}

/** The cluster requests that the commands share. */
export class Admin {
  readonly client: RemotingClient;
  /** Queries go to the first. */
  readonly nameServers: readonly string[];

  /** @param nameServers separated by semicolons. */
  constructor(nameServers: string, client: RemotingClient = new RemotingClient(clientTls(), clientKeys())) {
    this.client = client;
    this.nameServers = nameServers.split(";").flatMap((one) => one.trim() || []);
  }

  /** @throws LogError with the response's remark if it is not a success. */
  async request(
    address: string,
    code: number,
    fields: Fields = {},
    body?: Uint8Array,
  ): Promise<{ fields: Fields; body: Uint8Array }> {
    const response = await this.client.send(address, code, fields, body);
    if (response.code !== responseCodes.success)
      throw new LogError("unavailable", response.remark ?? `${address} returned code ${response.code}`);
    return response;
  }

  async query<T>(address: string, code: number, fields: Fields = {}): Promise<T> {
    return looseJsonIn<T>((await this.request(address, code, fields)).body);
  }

  queryNameServer<T>(code: number, fields: Fields = {}): Promise<T> {
    return this.query<T>(this.nameServers[0] ?? "", code, fields);
  }

  /** The brokers that `targetOptions` select. @throws UsageError */
  async targets(options: Options): Promise<readonly string[]> {
    const [address, cluster] = [options.get("b"), options.get("c")];
    if (address !== undefined && cluster === undefined) return [address];
    if (address === undefined && cluster !== undefined) return await this.leadersOf(cluster);
    throw new UsageError("specify either -b or -c");
  }

  /** Queries the leader of each group that hosts a topic. */
  async queryLeaders<T>(topic: string, code: number, fields: Fields): Promise<readonly T[]> {
    const found: T[] = [];
    for (const { brokerName, brokerAddrs } of (await this.route(topic)).brokerDatas) {
      const address = brokerAddrs["0"];
      if (address === undefined) throw new LogError("unavailable", `${brokerName} currently has no leader`);
      found.push(await this.query<T>(address, code, fields));
    }
    return found;
  }

  /** The leaders of a cluster's groups. */
  async leadersOf(cluster: string): Promise<readonly string[]> {
    const groups = Object.values(await this.brokers()).filter((one) => one.cluster === cluster);
    if (groups.length === 0) throw new LogError("unavailable", `there is no cluster ${cluster}`);
    return groups.map(({ brokerName, brokerAddrs }) => {
      const address = brokerAddrs["0"];
      if (address === undefined) throw new LogError("unavailable", `${brokerName} currently has no leader`);
      return address;
    });
  }

  async brokers(): Promise<Cluster["brokerAddrTable"]> {
    return (await this.queryNameServer<Cluster>(requests.getClusterInfo)).brokerAddrTable;
  }

  route(topic: string): Promise<Route> {
    return this.queryNameServer<Route>(requests.getRouteOfTopic, { topic });
  }

  /** The groups that host the topic or, if it does not exist yet, those that would create it. */
  private async groupsFor(topic: string): Promise<readonly TopicGroup[]> {
    const route = await this.route(topic).catch(() => undefined);
    const datas = route?.brokerDatas ?? Object.values(await this.brokers());
    return datas.map(({ brokerName: name, brokerAddrs }) => {
      const queues = route?.queueDatas.find(({ brokerName }) => brokerName === name)?.readQueueNums ?? 8;
      return { name, queues, address: brokerAddrs["0"] };
    });
  }

  /** A random group that has a leader and accepts messages for the topic. */
  async leaderFor(topic: string): Promise<GroupWithLeader> {
    const led = (await this.groupsFor(topic)).filter(hasLeader);
    const chosen = led[Math.floor(Math.random() * led.length)];
    if (chosen === undefined)
      throw new LogError(
        "unavailable",
        "no broker group currently has a leader: their logs show which members are unreachable",
      );
    return chosen;
  }

  /**
   * Calls the leader of each group that hosts the topic. @throws LogError if a group has no leader, after the
   * others have responded.
   */
  async eachLeader(topic: string, request: (group: GroupWithLeader) => Promise<void>): Promise<void> {
    const groups = await this.groupsFor(topic);
    for (const group of groups.filter(hasLeader)) await request(group);
    const missing = groups.filter((group) => !hasLeader(group)).map(({ name }) => name);
    if (missing.length > 0)
      throw new LogError("unavailable", `currently without a leader: ${missing.join(", ")}`);
  }
}
