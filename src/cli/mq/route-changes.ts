import { LogError } from "../../core/base/errors.ts";
import { type GroupTable, groupTableIn, missingPauses } from "../../core/broker/client/paused-groups.ts";
import { groupsLosingKeys, leaderlessText, type TopicRoute } from "../../core/broker/client/topic-route.ts";
import { permissions, requests, responseCodes } from "../../core/broker/protocol/codes.ts";
import { looseJsonIn } from "../../core/broker/protocol/loose-json.ts";
import { toJson } from "../../core/broker/state/entries.ts";
import { isGroupTopic } from "../../core/broker/state/origins.ts";
import type { Cluster } from "../../prod/servers/broker/admin-responses.ts";
import type { DashOption } from "../command/options.ts";
import { printError } from "../command/report.ts";
import { type Admin, option } from "./admin-client.ts";

/** The permission that each of some broker groups will have for a topic, by their names. */
type Permissions = ReadonlyMap<string, number>;
type ListedBrokers = Cluster["brokerAddrTable"][string];

const lookUpMsMax = 5_000;
const howToForce = "To make the change anyway, add -f true";

export const forceOption: DashOption = option(
  "f",
  "force",
  "true|false",
  "make the change even if that reorders messages",
);

const unchecked = (topic: string, why: string): LogError =>
  new LogError(
    "unavailable",
    `cannot check whether the change reorders messages of topic ${topic}: ${why}. ${howToForce}`,
  );

async function routesOf(admin: Admin, topic: string): Promise<readonly TopicRoute[]> {
  try {
    return await admin.client.routes(admin.nameServers[0] ?? "", topic, lookUpMsMax);
  } catch (error) {
    throw error instanceof LogError ? unchecked(topic, error.message) : error;
  }
}

/** Apache's brokers and those of release 0.5 report no unfinished messages. @throws LogError */
async function checkOrder(
  admin: Admin,
  topic: string,
  routes: readonly TopicRoute[],
  changes: Permissions,
): Promise<void> {
  const after = new Map(routes.map(({ name, perm }) => [name, perm]));
  for (const [name, perm] of changes) after.set(name, perm);
  const next = Array.from(after, ([name, perm]) => ({ name, perm }));
  for (const route of groupsLosingKeys(routes, next)) {
    if (route.leader === undefined) throw unchecked(topic, leaderlessText(route));
    const { fields } = await admin.request(route.leader, requests.getTopicStats, {
      topic,
      checksOrder: "true",
    });
    if (fields["unfinished"] !== undefined)
      throw new LogError(
        "unavailable",
        `cannot move keys of topic ${topic} away from the broker group ${route.name}: ${fields["unfinished"]}. ${howToForce}`,
      );
  }
}

/** Refuses to give or take a broker group's write permission while that would reorder messages. @throws LogError */
export async function checkWritePermission(admin: Admin, name: string, isWritable: boolean): Promise<void> {
  const { topicList } = await admin.queryNameServer<{ topicList: readonly string[] }>(requests.getAllTopics);
  for (const topic of topicList.filter((one) => !isGroupTopic(one))) {
    const routes = await routesOf(admin, topic);
    if (routes.some((route) => route.name === name))
      await checkOrder(admin, topic, routes, new Map([[name, isWritable ? permissions.write : 0]]));
  }
}

/**
 * Call before brokers receive a topic's configuration. Unless forced, it refuses a change that would reorder messages.
 * A broker group that gains the topic learns of the paused consumer groups.
 * @throws LogError
 */
export async function prepareTopicChange(
  admin: Admin,
  targets: readonly string[],
  { topic, perm, isForced }: { readonly topic: string; readonly perm: number; readonly isForced: boolean },
): Promise<void> {
  const gaining: string[] = [];
  let changesWrites = false;
  for (const address of targets) {
    const { code, body } = await admin.client.send(address, requests.getTopicConfig, { topic });
    if (code === responseCodes.noTopic) gaining.push(address);
    if (code === responseCodes.success)
      changesWrites ||= ((looseJsonIn<{ perm: number }>(body).perm ^ perm) & permissions.write) !== 0;
  }
  if (gaining.length === 0 && (isForced || !changesWrites)) return;
  if (!isForced && !isGroupTopic(topic)) {
    const routes = await routesOf(admin, topic);
    const groups = Object.values(await admin.brokers());
    const changes = new Map(
      targets.map((address) => [groupAt(groups, address)?.brokerName ?? address, perm]),
    );
    await checkOrder(admin, topic, routes, changes);
  }
  try {
    if (gaining.length > 0) await copyPauses(admin, gaining);
  } catch (error) {
    if (!(error instanceof LogError)) throw error;
    const problem = `cannot pass on the pauses of consumer groups: ${error.message}`;
    if (!isForced) throw new LogError("unavailable", `${problem}. ${howToForce}`);
    printError(`mqadmin: ${problem}. Pause those groups again`);
  }
}

const groupAt = (groups: readonly ListedBrokers[], address: string): ListedBrokers | undefined =>
  groups.find(({ brokerAddrs }) => Object.values(brokerAddrs).includes(address));

async function copyPauses(admin: Admin, gaining: readonly string[]): Promise<void> {
  const groups = Object.values(await admin.brokers());
  // A broker that has not registered yet may belong to any cluster.
  const clusters = new Set(gaining.map((address) => groupAt(groups, address)?.cluster));
  const leaders = groups
    .filter(({ cluster }) => clusters.has(cluster) || clusters.has(undefined))
    .flatMap(({ brokerAddrs }) => brokerAddrs["0"] ?? []);
  const addresses = new Set([...gaining, ...leaders]);
  if (addresses.size < 2) return;
  const tables = new Map<string, GroupTable>();
  for (const address of addresses)
    tables.set(address, groupTableIn((await admin.request(address, requests.getAllConsumerGroups)).body));
  for (const address of gaining)
    for (const settings of missingPauses(tables.get(address) ?? {}, tables.values()))
      await admin.request(address, requests.createConsumerGroup, { ifAbsent: "true" }, toJson(settings));
}
