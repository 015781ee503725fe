import {
  bookiesOf,
  canonical,
  hasAddress,
  hostOf,
  type NameServer,
  type RaftGroup,
  type Server,
  type Snapshot,
  serversOf,
} from "../snapshot.ts";
import { bookieObstacles } from "./bookie-safety.ts";
import { brokerPermits, leaderOf, majorityOf, unfit, unfitVoter } from "./condition.ts";
import { called, capital, counted, groupTitle, listed } from "./wording.ts";

/** The servers that a name stands for. */
export interface Target {
  readonly servers: readonly Server[];
  /** A machine may also run servers that were not found. */
  readonly isMachine: boolean;
}

/** Resolves the name or address of a server, or the name or address of a machine. */
export function targetOf(snapshot: Snapshot, given: string): Target {
  const all = serversOf(snapshot);
  const name = canonical(given).replace(/^\[(.*)\]$/, "$1");
  const named = all.filter((server) => canonical(server.name) === name || hasAddress(server, name));
  const hostsOf = ({ addresses, report }: Server): readonly string[] => [
    ...addresses.map(hostOf),
    ...(report?.machine ? [report.machine.toLowerCase()] : []),
  ];
  // One machine may have several names, which the reports of its servers connect.
  const hosts = new Set([name]);
  const isThere = (server: Server): boolean => hostsOf(server).some((host) => hosts.has(host));
  for (let known = 0; known < hosts.size;) {
    known = hosts.size;
    for (const host of all.filter(isThere).flatMap(hostsOf))
      if (!/^(127\.|::1$)/.test(host) || all.every((server) => isLocalTo(server, host, hosts)))
        hosts.add(host);
  }
  const there = all.filter(isThere);
  return {
    servers: all.filter((server) => named.includes(server) || there.includes(server)),
    isMachine: there.length > 0,
  };
}

/** Every machine has the loopback addresses, so one names a machine only if no other machine uses it. */
function isLocalTo({ addresses, report }: Server, loopback: string, hosts: ReadonlySet<string>): boolean {
  return (
    !report?.machine || hosts.has(report.machine.toLowerCase()) || !addresses.map(hostOf).includes(loopback)
  );
}

/**
 * Why the servers must not be stopped together now. Only positive evidence counts: a server that cannot be checked
 * replaces none. @returns nothing if every service keeps working, with every acknowledged write readable.
 */
export function obstaclesTo(snapshot: Snapshot, { servers, isMachine }: Target): readonly string[] {
  const stopping = new Set(servers);
  const gaps = snapshot.gaps.filter(
    ({ roles }) => isMachine || servers.some(({ role }) => roles.includes(role)),
  );
  const reasons = [
    ...gaps.map(({ text }) => text),
    ...snapshot.groups.flatMap((group) => [...groupObstacles(group, stopping)]),
    ...snapshot.bookieClusters.flatMap((cluster) => {
      const proxies = snapshot.namespaces
        .filter((namespace) => bookiesOf(namespace, snapshot.bookieClusters) === cluster)
        .flatMap((namespace) => namespace.servers.filter(({ failure }) => failure?.kind !== "down"));
      return [...bookieObstacles(cluster, stopping, proxies)];
    }),
    ...snapshot.namespaces.flatMap(({ path, servers }) => [
      ...lastOf(servers, stopping, `write proxy of ${path}`),
    ]),
    ...lastOf(snapshot.brokerProxies, stopping, "gRPC proxy"),
    ...nameServerObstacles(snapshot, stopping),
  ];
  return [...new Set(reasons.map(capital))];
}

function* groupObstacles(group: RaftGroup, stopping: ReadonlySet<Server>): Iterable<string> {
  if (!group.servers.some((server) => stopping.has(server))) return;
  const title = groupTitle(group);
  const leader = leaderOf(group);
  const raft = leader?.report?.raft;
  if (leader === undefined) return yield `${title} has no leader that can be checked.`;
  const voters = group.servers.filter(({ membership }) => membership === "voter");
  if (new Set(voters.map(({ node }) => node)).size < voters.length)
    return yield `${title} has two servers with the same id: list the servers of one ensemble, each once.`;
  const others = voters.filter((voter) => !stopping.has(voter));
  const fit = others.filter((voter) => unfitVoter(voter, leader) === undefined);
  const needed = majorityOf(Math.max(voters.length, raft?.voters.length ?? 0));
  if (fit.length < needed) {
    const why = others.flatMap((voter) =>
      fit.includes(voter) ? [] : `${voter.name} ${unfitVoter(voter, leader)}`,
    );
    if (voters.length === 1) return yield `${title} has no other voter.`;
    const count = `it needs ${needed} of ${counted(voters.length, "voter")}, and would have ${fit.length}`;
    return yield `${title} would lose its quorum: ${count}${why.length === 0 ? "" : `, because ${listed(why)}`}.`;
  }
  if (raft?.members.some(({ node, isVoter }) => isVoter !== raft.voters.includes(node)))
    yield `The members of ${title} are changing.`;
  const refusesSends = ({ report }: Server): boolean => !brokerPermits(report, "write");
  if (stopping.has(leader) && !refusesSends(leader))
    for (const voter of fit.filter(refusesSends))
      yield `${called(voter)} may become the leader, and its brokerPermission forbids sends.`;
  if (!fit.some((voter) => voter.report?.raft?.intake === "open"))
    yield `${title} would reject writes, because its other voters are read-only.`;
}

/** For servers that store nothing, of which one is enough. */
function* lastOf(servers: readonly Server[], stopping: ReadonlySet<Server>, what: string): Iterable<string> {
  const others = servers.filter((server) => !stopping.has(server));
  if (others.length === servers.length || others.some((server) => unfit(server) === undefined)) return;
  const why = others.map((server) => `${server.name} ${unfit(server)}`);
  yield `No other ${what} ${why.length === 0 ? "is running" : `is ready: ${listed(why)}`}.`;
}

function* nameServerObstacles(snapshot: Snapshot, stopping: ReadonlySet<Server>): Iterable<string> {
  const { nameServers, groups, brokerProxies } = snapshot;
  if (!nameServers.some((server) => stopping.has(server))) return;
  const others = nameServers.filter((server) => !stopping.has(server) && unfit(server) === undefined);
  if (others.length === 0) return yield* lastOf(nameServers, stopping, "name server");
  // A name server that has just started is ready, but knows no broker yet.
  const lists = ({ brokers = [] }: NameServer, broker: Server): boolean =>
    brokers.some(({ address }) => hasAddress(broker, address));
  for (const broker of groups.flatMap(({ role, servers }) => (role === "broker" ? servers : []))) {
    const isNeeded = !stopping.has(broker) && nameServers.some((server) => lists(server, broker));
    if (isNeeded && !others.some((server) => lists(server, broker)))
      yield `${called(broker)} is not registered with another name server.`;
  }
  for (const proxy of brokerProxies) {
    if (stopping.has(proxy) || proxy.failure?.kind === "down") continue;
    const own = proxy.report?.nameServers;
    if (own === undefined) yield `${called(proxy)} ${unfit(proxy)}, so its name servers are not known.`;
    else if (!own.some((address) => others.some((server) => hasAddress(server, address))))
      yield `${called(proxy)} uses no other name server that is ready.`;
  }
}
