import type { Quorums } from "../../core/ledger/client/schedule.ts";
import type { Role } from "../../prod/platform/process/roles.ts";
import type { ReportFailure, ServerReport } from "../../prod/runtime/status/report.ts";

/** The evidence of one round of requests. It holds no conclusions: those are drawn in `diagnose`. */
export interface Snapshot {
  readonly groups: readonly RaftGroup[];
  readonly bookieClusters: readonly BookieCluster[];
  readonly namespaces: readonly Namespace[];
  readonly nameServers: readonly NameServer[];
  readonly brokerProxies: readonly Server[];
  readonly gaps: readonly Gap[];
}

export type Failure = ReportFailure;

/** A server has either a report or a failure. */
export interface Server {
  readonly role: Role;
  readonly name: string;
  /** All that are known, with the one for clients first. */
  readonly addresses: readonly string[];
  readonly report?: ServerReport | undefined;
  readonly failure?: Failure | undefined;
}

export type RaftRole = Extract<Role, "log" | "metadata" | "broker">;

export interface RaftServer extends Server {
  readonly node: string;
  /** By the leader's configuration, or else by the most recent one. An `outsider` was removed, or not added yet. */
  readonly membership: "voter" | "learner" | "observer" | "outsider";
  /** Of a metadata server or broker: its peer port, which is also the last of its addresses. */
  readonly peerAddress?: string | undefined;
  /** Why its client port cannot be reached, although its peer port has given a report. */
  readonly clientFailure?: Failure | undefined;
}

export interface RaftGroup {
  readonly role: RaftRole;
  readonly name: string;
  /** Empty or undefined if it is not known. */
  readonly clusterId?: string | undefined;
  readonly servers: readonly RaftServer[];
  /** Of metadata servers: those that serve clients now, as a connection string. */
  readonly metadata?: string | undefined;
}

export interface Bookie extends Server {
  /** `unknown` while the metadata cannot be read. */
  readonly registration: "writable" | "read-only" | "absent" | "unknown";
  readonly isDecommissioning: boolean;
}

/** The ledger fragments that have the same bookies, quorums and state. */
export interface Placement extends Quorums {
  readonly bookies: readonly string[];
  /** `open`: a writer may add entries. `audited`: every bookie was verified to have its share. */
  readonly state: "open" | "settled" | "audited";
  /** One of the ledgers. */
  readonly ledgerId: string;
}

export interface BookieCluster {
  readonly root: string;
  /** The metadata servers that it was read from, as a connection string. */
  readonly metadata: string;
  readonly servers: readonly Bookie[];
  readonly isAutoRecoveryDisabled: boolean;
  /** Whether a restore from a backup has yet to finish. */
  readonly isRestoring?: boolean;
  /** Its instance id. */
  readonly clusterId?: string | undefined;
  /** The quorums of its newest ledger. They are read only if a bookie is not writable, and no namespace uses it. */
  readonly latestQuorums?: Quorums | undefined;
  /** The placements of all ledgers, or why they could not be read. They are read only on request. */
  readonly placements?: readonly Placement[] | string | undefined;
}

export interface Namespace {
  readonly path: string;
  readonly metadata: string;
  /** The root of its bookies, which may be registered with other metadata servers; undefined without a binding. */
  readonly root: string | undefined;
  /** Whether a write proxy has ever served it. */
  readonly hasHadProxies: boolean;
  /** The id that its proxies report. */
  readonly clusterId?: string | undefined;
  readonly servers: readonly Server[];
}

export interface RegisteredBroker {
  readonly group: string;
  readonly address: string;
  readonly isLeader: boolean;
  /** Of a follower: the node that its broker id stands for. */
  readonly node?: string | undefined;
}

export interface NameServer extends Server {
  /** Undefined if it did not respond. */
  readonly brokers?: readonly RegisteredBroker[] | undefined;
}

/** A part of the cluster that could not be examined, and may have servers that are not listed. */
export interface Gap {
  /** What those servers may be. */
  readonly roles: readonly Role[];
  readonly text: string;
  readonly advice: string;
}

export function serversOf(snapshot: Snapshot): readonly Server[] {
  const { groups, bookieClusters, namespaces, nameServers, brokerProxies } = snapshot;
  const services = [...groups, ...bookieClusters, ...namespaces];
  return [...services.flatMap(({ servers }): readonly Server[] => servers), ...nameServers, ...brokerProxies];
}

/** One spelling for the addresses and host names that are certainly the same. */
export function canonical(address: string): string {
  return address.toLowerCase().replace(/^localhost(?=:|$)/, "127.0.0.1");
}

export function hostOf(address: string): string {
  return canonical(address)
    .replace(/:\d+$/, "")
    .replace(/^\[|\]$/g, "");
}

/** Undefined if only a peer port is known. */
export function clientAddressOf({
  addresses,
  peerAddress,
}: Pick<RaftServer, "addresses" | "peerAddress">): string | undefined {
  return addresses.find((address) => address !== peerAddress);
}

export function hasAddress(server: Pick<Server, "addresses">, address: string): boolean {
  return server.addresses.some((own) => canonical(own) === canonical(address));
}

/** The bookies of a namespace: those with its root on its own metadata servers, or else on others. */
export function bookiesOf(
  { root, metadata }: Namespace,
  clusters: readonly BookieCluster[],
): BookieCluster | undefined {
  const named = clusters.filter((cluster) => cluster.root === root);
  return named.find((cluster) => cluster.metadata === metadata) ?? named[0];
}
