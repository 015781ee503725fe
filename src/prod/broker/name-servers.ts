import { LogError } from "../../core/base/errors.ts";
import { groupIdFields } from "../../core/broker/protocol/addressee.ts";
import { permissions, requests, responseCodes } from "../../core/broker/protocol/codes.ts";
import { looseJson } from "../../core/broker/protocol/loose-json.ts";
import { isAddress } from "../../core/broker/protocol/request-rules.ts";
import type { ListedGroup } from "./addressees.ts";
import type { RemotingClient } from "./remoting-client.ts";

/** A broker group that hosts a topic. */
export interface TopicRoute {
  readonly name: string;
  /** Undefined unless the group and the name server both report it. */
  readonly groupId?: string | undefined;
  /** Undefined during an election. */
  readonly leader: string | undefined;
  readonly queues: number;
  readonly perm: number;
}

interface RouteResponse {
  readonly brokerDatas: readonly ListedGroup[];
  readonly queueDatas: readonly {
    readonly brokerName: string;
    readonly readQueueNums: number;
    readonly perm: number;
  }[];
}

export const isWritable = ({ perm }: TopicRoute): boolean => (perm & permissions.write) !== 0;

/**
 * Asks one name server for the groups that host a topic.
 * @returns an empty list if the topic does not exist.
 * @throws LogError unavailable if the name server does not respond, or cannot know.
 */
export async function queryRoutes(
  client: RemotingClient,
  address: string,
  topic: string,
  responseMsMax = 1_000,
): Promise<readonly TopicRoute[]> {
  const request = (code: number) => client.send(address, code, { topic }, undefined, responseMsMax);
  let response = await request(requests.getRouteOfTopic);
  if (response.code === responseCodes.noTopic) {
    // Only leaders register topics, so a name server that has just restarted knows none.
    if (leadersIn((await request(requests.getClusterInfo)).body).length === 0)
      throw new LogError("unavailable", noLeaderAt(address));
    // The leader may have registered since the first request.
    response = await request(requests.getRouteOfTopic);
  }
  const { code, body, remark } = response;
  if (code === responseCodes.noTopic) return [];
  if (code !== responseCodes.success)
    throw new LogError("unavailable", remark ?? `the name server returned code ${code}`);
  const { brokerDatas, queueDatas } = JSON.parse(new TextDecoder().decode(body)) as RouteResponse;
  const idOf = (name: string): string | undefined => response.fields[groupIdFields.prefix + name];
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

/** The addresses of the leaders, which register with id 0. A malformed response names none. */
export function leadersIn(clusterInfo: Uint8Array): readonly string[] {
  try {
    const { brokerAddrTable } = looseJson<{ brokerAddrTable: { readonly [name: string]: ListedGroup } }>(
      new TextDecoder().decode(clusterInfo),
    );
    return Object.values(brokerAddrTable)
      .map(({ brokerAddrs }) => String(brokerAddrs["0"]))
      .filter(isAddress);
  } catch {
    return [];
  }
}
