import { LogError } from "../../base/errors.ts";
import { type Task, wait } from "../../base/task.ts";
import { type Micros, second } from "../../base/units.ts";
import { groupIdFields } from "../protocol/addressee.ts";
import { permissions, requests, responseCodes } from "../protocol/codes.ts";
import { looseJsonIn } from "../protocol/loose-json.ts";
import { hashOf } from "../protocol/message.ts";
import { downText, missingHostsIn, unseenGroupsIn } from "../protocol/missing-groups.ts";
import type { RemotingCommand } from "../protocol/remoting.ts";
import { isAddress } from "../protocol/request-rules.ts";
import type { ListedGroup } from "./addressees.ts";
import type { RemotingLinks } from "./remoting-links.ts";

/** A broker group that hosts a topic. */
export interface TopicRoute {
  readonly name: string;
  /** Undefined unless the group and the name server both report it. */
  readonly groupId?: string | undefined;
  /** Undefined during an election. */
  readonly leader: string | undefined;
  readonly queues: number;
  readonly perm: number;
  /** None of its brokers is registered. It keeps its place, so that no message group moves. */
  readonly isDown?: true;
  /** This client has not seen it running for a minute. */
  readonly isLongDown?: true;
}

/** A broker group that a name server knows. */
export interface RegisteredGroup {
  readonly name: string;
  readonly cluster: string;
  /** Undefined during an election. */
  readonly leader: string | undefined;
  readonly isDown?: true;
}

/** Why a group has no leader. */
export const leaderlessText = ({ name, isDown }: Pick<TopicRoute, "name" | "isDown">): string =>
  isDown ? downText(name) : `the broker group ${name} has no leader`;

interface RouteResponse {
  readonly brokerDatas: readonly ListedGroup[];
  readonly queueDatas: readonly {
    readonly brokerName: string;
    readonly readQueueNums: number;
    readonly perm: number;
  }[];
}

type KeyHost = Pick<TopicRoute, "name" | "perm">;

export const isWritable = ({ perm }: KeyHost): boolean => (perm & permissions.write) !== 0;

/**
 * A message group maps to the same broker group while that is writable, so draining one group moves no message group
 * between the others. @param routes are sorted by name. @returns undefined if none is writable.
 */
export function routeOfMessageGroup(
  routes: readonly TopicRoute[],
  messageGroup: string,
): TopicRoute | undefined {
  return routeOfHash(routes, hashOf(messageGroup));
}

function routeOfHash<Route extends KeyHost>(routes: readonly Route[], hash: number): Route | undefined {
  const home = routes[hash % routes.length];
  if (home !== undefined && isWritable(home)) return home;
  const writable = routes.filter(isWritable);
  return writable[Math.floor(hash / routes.length) % writable.length];
}

/** Enough to have every pair of a message group's first and second choice among 256 broker groups. */
const sampledHashes = 65_536;

/** The broker groups from which a change of a topic's routes moves message groups to others. */
export function groupsLosingKeys(
  before: readonly TopicRoute[],
  after: readonly KeyHost[],
): ReadonlySet<TopicRoute> {
  const byName = (a: KeyHost, b: KeyHost): number => (a.name < b.name ? -1 : 1);
  const [from, to] = [before.toSorted(byName), after.toSorted(byName)];
  const pairs = from.length * to.length;
  const losing = new Set<TopicRoute>();
  for (let hash = 0; hash < Math.min(sampledHashes, pairs * pairs); hash++) {
    const [source, target] = [routeOfHash(from, hash) ?? from[hash % from.length], routeOfHash(to, hash)];
    if (source !== undefined && target !== undefined && source.name !== target.name) losing.add(source);
  }
  return losing;
}

/**
 * Asks one name server for the groups that host a topic.
 * @returns an empty list if the topic does not exist.
 * @throws LogError unavailable if the name server does not respond, or cannot know.
 */
export function* askForRoutes(
  links: RemotingLinks,
  address: string,
  topic: string,
  timeout: Micros = second,
): Task<readonly TopicRoute[]> {
  const request = (code: number): Task<RemotingCommand> =>
    wait((done) => void links.send(address, { code, fields: { topic }, timeout }, done));
  let response = yield* request(requests.getRouteOfTopic);
  if (response.code === responseCodes.noTopic) {
    // Only leaders register topics, so a name server that has just restarted knows none.
    // One that has lost all of them may be cut off from brokers that the client can still use.
    if (leadersIn((yield* request(requests.getClusterInfo)).body).length === 0)
      throw new LogError("unavailable", noLeaderAt(address));
    // The leader may have registered since the first request.
    response = yield* request(requests.getRouteOfTopic);
  }
  const { code, remark, fields } = response;
  const [unseen] = unseenGroupsIn(fields);
  if (unseen !== undefined) throw new LogError("unavailable", downText(unseen.name));
  const missing = missingHostsIn(fields).map((host) => ({
    ...host,
    leader: undefined,
    isDown: true as const,
  }));
  if (code === responseCodes.noTopic) return missing;
  if (code !== responseCodes.success)
    throw new LogError("unavailable", remark ?? `the name server returned code ${code}`);
  try {
    return [...routesIn(response), ...missing];
  } catch (cause) {
    throw new LogError("unavailable", `the name server ${address} returned a malformed route`, { cause });
  }
}

function routesIn({ fields, body }: RemotingCommand): readonly TopicRoute[] {
  const { brokerDatas, queueDatas } = looseJsonIn<RouteResponse>(body);
  const idOf = (name: string): string | undefined => fields[groupIdFields.prefix + name];
  return queueDatas.map(({ brokerName: name, readQueueNums: queues, perm }) => ({
    name,
    queues,
    perm,
    ...(idOf(name) !== undefined && { groupId: idOf(name) }),
    leader: brokerDatas.find(({ brokerName }) => brokerName === name)?.brokerAddrs["0"],
  }));
}

export const noLeaderAt = (address: string): string =>
  `no broker leader is registered at the name server ${address}`;

/** The groups in a response to `getClusterInfo`. Leaders register with id 0. A malformed response names no group. */
export function groupsIn(clusterInfo: Uint8Array): readonly RegisteredGroup[] {
  try {
    const { brokerAddrTable } = looseJsonIn<{
      brokerAddrTable: { readonly [name: string]: ListedGroup & { readonly cluster: string } };
    }>(clusterInfo);
    return Object.values(brokerAddrTable).map(({ brokerName: name, cluster, brokerAddrs }) => {
      const leader = String(brokerAddrs["0"]);
      return { name, cluster, leader: isAddress(leader) ? leader : undefined };
    });
  } catch {
    return [];
  }
}

/** The addresses of the leaders in a response to `getClusterInfo`. */
export const leadersIn = (clusterInfo: Uint8Array): readonly string[] =>
  groupsIn(clusterInfo).flatMap(({ leader }) => leader ?? []);
