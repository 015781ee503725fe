import type { Role } from "../../../prod/platform/process/roles.ts";
import {
  type Bookie,
  clientAddressOf,
  type RaftGroup,
  type RaftServer,
  type Server,
  type Snapshot,
} from "../snapshot.ts";
import { lagOf, leaderOf, underReplicated } from "./condition.ts";
import type { Problem } from "./problem.ts";
import { problemsOf } from "./problems.ts";
import { counted } from "./wording.ts";

/** What `quorumlog status --json` prints and the console shows. Unknown values are null. */
export interface Overview {
  readonly health: "healthy" | "degraded" | "unavailable";
  readonly services: readonly ServiceRow[];
  readonly problems: readonly Problem[];
}

export interface ServiceRow {
  readonly role: Role;
  /** The name of a group, the root of a bookie cluster, or the path of a namespace; otherwise empty. */
  readonly name: string;
  readonly title: string;
  readonly summary: string;
  readonly leader: string | null;
  readonly servers: readonly ServerRow[];
}

export interface ServerRow {
  readonly name: string;
  /** Its client port. */
  readonly address: string | null;
  /** Of a metadata server or broker whose client port is not known: its peer port. */
  readonly peerAddress: string | null;
  readonly machine: string | null;
  /** Such as `leader`, `follower`, `learner`, `writable`, `up`, `down` or `silent`. */
  readonly state: string;
  readonly ready: boolean;
  readonly version: string | null;
  /** The release to whose formats it is held. */
  readonly compatibleWith: string | null;
  readonly pid: number | null;
  readonly uptimeSeconds: number | null;
  /** Committed entries that a member of a group lacks. */
  readonly lag: number | null;
  readonly diskFreeBytes: number | null;
  readonly diskTotalBytes: number | null;
}

const failureStates = {
  down: "down",
  silent: "silent",
  refused: "refused",
  "no-report": "no report",
} as const;

export function overviewOf(snapshot: Snapshot): Overview {
  const { groups, bookieClusters, namespaces, nameServers, brokerProxies } = snapshot;
  const ofRole = (role: Role): ServiceRow[] => groups.filter((group) => group.role === role).map(groupRow);
  const stateless = (role: Role, name: string, title: string, servers: readonly Server[]): ServiceRow => {
    const rows = servers.map((server) => serverRow(server, "up"));
    return { role, name, title, summary: readyText(rows), leader: null, servers: rows };
  };
  const services = [
    ...ofRole("log"),
    ...ofRole("metadata"),
    ...bookieClusters.map(({ root, servers }): ServiceRow => {
      const rows = servers.map((bookie) => serverRow(bookie, bookieState(bookie)));
      const lacking = underReplicated(servers);
      const copies =
        lacking === undefined ? "audit pending" : `${counted(lacking, "under-replicated ledger")}`;
      const summary = `${readyText(rows)}, ${copies}`;
      return { role: "bookie", name: root, title: "Bookies", summary, leader: null, servers: rows };
    }),
    ...namespaces.map(({ path, servers }) => stateless("write-proxy", path, "Write proxies", servers)),
    ...(nameServers.length > 0 ? [stateless("name-server", "", "Name servers", nameServers)] : []),
    ...ofRole("broker"),
    ...(brokerProxies.length > 0 ? [stateless("broker-proxy", "", "gRPC proxies", brokerProxies)] : []),
  ];
  const problems = problemsOf(snapshot);
  const has = (severity: Problem["severity"]): boolean =>
    problems.some((problem) => problem.severity === severity);
  const isOut = has("critical") || services.length === 0;
  return { health: isOut ? "unavailable" : has("warning") ? "degraded" : "healthy", services, problems };
}

const readyText = (rows: readonly ServerRow[]): string =>
  `${rows.filter(({ ready }) => ready).length} of ${rows.length} ready`;

function groupRow(group: RaftGroup): ServiceRow {
  const leader = leaderOf(group);
  const servers = group.servers.map((server) => ({
    ...serverRow(server, raftState(server, leader)),
    lag: server.membership === "outsider" ? null : (lagOf(server, leader) ?? null),
  }));
  const led =
    leader === undefined
      ? "no leader known"
      : `leader ${leader.node}, term ${leader.report?.raft?.term ?? "unknown"}`;
  return {
    role: group.role,
    name: group.name,
    title: { log: "Log", metadata: "Metadata", broker: "Brokers" }[group.role],
    summary: `${readyText(servers)}, ${led}${jobsText(leader)}`,
    leader: leader?.name ?? null,
    servers,
  };
}

function jobsText(leader: RaftServer | undefined): string {
  const counts = leader?.report?.jobs?.jobs;
  if (counts === undefined) return "";
  const present = Object.entries(counts).filter(([, count]) => count > 0);
  return `; jobs: ${present.map(([state, count]) => `${count} ${state}`).join(", ") || "none"}`;
}

function raftState(server: RaftServer, leader: RaftServer | undefined): string {
  const { standing, role = server === leader ? "leader" : "follower" } = server.report?.raft ?? {};
  if (standing === "failed") return standing;
  if (standing === "damaged") return "corrupt";
  if (server.membership !== "voter")
    return server.membership === "outsider" ? "not a member" : server.membership;
  if (standing === "wiped") return standing;
  return role === "leader" && server !== leader ? "former leader" : role;
}

function bookieState({ isDecommissioning, registration, report }: Bookie): string {
  if (isDecommissioning) return "decommissioning";
  if (registration === "absent") return "not registered";
  return (report?.bookie?.isReadOnly ?? registration === "read-only") ? "read-only" : "writable";
}

function serverRow(server: Server, state: string): ServerRow {
  const { name, addresses, report, failure } = server;
  const address = clientAddressOf(server) ?? null;
  return {
    name,
    address,
    peerAddress: address === null ? (addresses[0] ?? null) : null,
    machine: report?.machine || null,
    state: report === undefined ? failureStates[failure?.kind ?? "silent"] : state,
    ready: report?.notReady.length === 0,
    version: report?.version ?? null,
    compatibleWith: report?.compatibleWith ?? null,
    pid: report?.pid ?? null,
    uptimeSeconds: report?.uptimeSeconds ?? null,
    lag: null,
    diskFreeBytes: report?.disk?.freeBytes ?? null,
    diskTotalBytes: report?.disk?.totalBytes ?? null,
  };
}
