import type {
  Bookie,
  BookieCluster,
  Failure,
  RaftGroup,
  RaftServer,
  Server,
  Snapshot,
} from "#operate/inspect/snapshot";
import type { RaftReport, ServerReport } from "#prod/runtime/status/report";

export const down: Failure = { kind: "down", why: "it accepts no connections" };

export function snapshotOf(parts: Partial<Snapshot>): Snapshot {
  return {
    groups: [],
    bookieClusters: [],
    namespaces: [],
    nameServers: [],
    brokerProxies: [],
    gaps: [],
    ...parts,
  };
}

/** A ready server on a machine that is named after its host. */
export function serverAt(role: Server["role"], address: string, report: Partial<ServerReport> = {}): Server {
  const process = { version: "1.0.0", pid: 1, instance: address, uptimeSeconds: 1 };
  const machine = `machine-${address.split(":")[0]}`;
  return {
    role,
    name: address,
    addresses: [address],
    report: { role, ...process, machine, notReady: [], ...report },
  };
}

export function failed<T extends Server>(server: T, kind: Failure["kind"] = "down"): T {
  return { ...server, report: undefined, failure: { ...down, kind } };
}

/** How a member differs from a healthy one. */
export const ailments: { readonly [name: string]: (server: RaftServer) => RaftServer } = {
  down: (server) => failed(server),
  silent: (server) => failed(server, "silent"),
  refused: (server) => failed(server, "refused"),
  old: (server) => failed(server, "no-report"),
  wiped: (server) => withRaft(server, { standing: "wiped" }, ["group default is wiped"]),
  corrupt: (server) => withRaft(server, { standing: "damaged" }, ["group default is damaged"]),
  failed: (server) => withRaft(server, { standing: "failed" }, ["group default is failed"]),
  full: (server) => withRaft(server, { intake: "full" }, ["the disk is full"]),
  lagging: (server) => withRaft(server, { storedIndex: 99 }),
  incomplete: (server) => withRaft(server, { missing: [{ first: 10, last: 19 }], lost: [] }),
  partitioned: (server) => withRaft(server, { leader: "" }, ["group default has no leader"]),
  stopping: (server) => withRaft(server, {}, ["the node is stopping"]),
  stalled: (server) => ({
    ...server,
    report: { ...server.report, disk: { totalBytes: 9, freeBytes: 9, stalledSeconds: 30 } },
  }),
};

export function withRaft(server: RaftServer, raft: Partial<RaftReport>, notReady: string[] = []): RaftServer {
  return { ...server, report: { ...server.report, notReady, raft: { ...server.report?.raft, ...raft } } };
}

/** A healthy log with the nodes n0, n1, … on the hosts h0, h1, …. n0 leads. */
export function groupOf(memberships: readonly RaftServer["membership"][]): RaftGroup {
  const members = memberships.map((membership, n) => ({
    node: `n${n}`,
    address: `h${n}:1`,
    isVoter: membership === "voter",
    isObserver: membership === "observer",
    clientAddresses: [],
  }));
  const voters = members.filter(({ isVoter }) => isVoter).map(({ node }) => node);
  const common = {
    group: "default",
    cluster: "c",
    standing: "member",
    intake: "open",
    term: 3,
    leader: "n0",
    format: 2,
    differences: [],
  };
  const servers = members.map(({ node, address }, n) => {
    const role = n === 0 ? "leader" : "follower";
    const raft = {
      ...common,
      node,
      role,
      commitIndex: 100,
      storedIndex: 100,
      missing: [],
      lost: [],
      lacksBase: false,
      voters,
      members,
    };
    return { ...serverAt("log", address, { raft }), name: node, node, membership: memberships[n] };
  });
  return { role: "log", name: "default", servers };
}

export function bookieOf(n: number, report: Partial<ServerReport["bookie"]> = {}): Bookie {
  const id = `h${n}:3181`;
  const bookie = { id, isReadOnly: false, corruptLedgers: 0, underReplicatedLedgers: 0, ...report };
  return { ...serverAt("bookie", id, { bookie }), registration: "writable", isDecommissioning: false };
}

export function clusterOf(
  servers: readonly Bookie[],
  placements?: BookieCluster["placements"],
): BookieCluster {
  return { root: "/ledgers", metadata: "zk:2181", servers, isAutoRecoveryDisabled: false, placements };
}
