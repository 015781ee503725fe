import { queueIdMax } from "../limits.ts";
import type { Fields } from "./remoting.ts";
import { name } from "./request-rules.ts";
import { integer, list, parsed, record } from "./shapes.ts";

/**
 * Our own header fields in a name server's responses, for clients that ask for the ids of groups. Apache's clients get
 * only the groups that are running.
 */
export const missingFields = {
  /** With a route: the groups that have the topic, and no registered broker. */
  hosts: "quorumlogMissingHosts",
  /** With a route that may be incomplete: the groups that are down, and whose topics this name server has never seen. */
  unseen: "quorumlogUnseenGroups",
  /** With the cluster's brokers: the groups without any. */
  groups: "quorumlogMissingGroups",
} as const;

export interface MissingHost {
  readonly name: string;
  readonly queues: number;
  readonly perm: number;
}

export interface MissingGroup {
  readonly name: string;
  readonly cluster: string;
}

/** The groups in one such field, and in one set of peers. */
export const peersMax = 256;
/** In a change of peers, stands for the whole cluster. */
export const clusterPeers = "";
/** A topic, or `clusterPeers`, and the other broker groups that have it, sorted. */
export type PeerChange = readonly [topic: string, peers: readonly string[]];

const hostsShape = list(
  record({ name, queues: integer(0, queueIdMax + 1), perm: integer(-(2 ** 31), 2 ** 31) }),
  peersMax,
);
const groupsShape = list(record({ name, cluster: name }), peersMax);

export const missingHostsIn = (fields: Fields): readonly MissingHost[] =>
  parsed(fields[missingFields.hosts], hostsShape) ?? [];
export const unseenGroupsIn = (fields: Fields): readonly MissingGroup[] =>
  parsed(fields[missingFields.unseen], groupsShape) ?? [];
export const missingGroupsIn = (fields: Fields): readonly MissingGroup[] =>
  parsed(fields[missingFields.groups], groupsShape) ?? [];

export const downText = (group: string): string =>
  `the broker group ${group} is down; start it or, if it is gone for good, run \`quorumlog topic forget-brokers ${group}\``;
