import type { Role } from "../../prod/platform/process/roles.ts";
import { didYouMean } from "../../prod/platform/process/suggest.ts";
import type { Collector } from "./collect/collector.ts";
import { obstaclesTo, type Target, targetOf } from "./diagnose/safety.ts";
import { called, listed } from "./diagnose/wording.ts";
import { type BookieCluster, hostOf, type Snapshot, serversOf } from "./snapshot.ts";

/** What `quorumlog status --safe-to-stop --json` prints. */
export interface Verdict {
  readonly safe: boolean;
  /** The servers that the names stand for. */
  readonly servers: readonly { readonly role: Role; readonly name: string; readonly description: string }[];
  /** The names that stand for none. */
  readonly unknown: readonly string[];
  readonly reasons: readonly string[];
  /** Always empty. */
  readonly assumptions: readonly string[];
}

/** Whether the servers and machines with these names may be stopped together. */
export function verdictOf(snapshot: Snapshot, names: readonly string[]): Verdict {
  const targets = names.map((name) => targetOf(snapshot, name));
  const servers = [...new Set(targets.flatMap((target) => target.servers))];
  const unknown = names.filter((_, at) => targets[at]?.servers.length === 0);
  const known = serversOf(snapshot).flatMap(({ name, addresses }) => [
    name,
    ...addresses,
    ...addresses.map(hostOf),
  ]);
  const isMachine = unknown.length > 0 || targets.some((target) => target.isMachine);
  const obstacles = obstaclesTo(snapshot, { servers, isMachine });
  const notResolved = ". Names are not resolved: use a name or an address that `quorumlog status` shows.";
  const reasons = [
    ...unknown.map(
      (name) =>
        `No server or machine is known as ${name}${didYouMean(name, snapshot.gaps.length === 0 ? known : []) || notResolved}`,
    ),
    ...obstacles,
    ...(obstacles.length > 0 ? sharedHostNames(targets.filter((target) => target.isMachine)) : []),
  ];
  return {
    safe: reasons.length === 0,
    servers: servers.map((server) => ({ role: server.role, name: server.name, description: called(server) })),
    unknown,
    reasons,
    assumptions: [],
  };
}

/** Cloned machines often keep one host name. The operator then sees a refusal for servers that were not named. */
function* sharedHostNames(machines: readonly Target[]): Iterable<string> {
  const servers = machines.flatMap((target) => target.servers);
  for (const machine of new Set(servers.map(({ report }) => report?.machine))) {
    const there = servers.filter(({ report }) => report?.machine === machine);
    const hosts = [...new Set(there.flatMap(({ addresses }) => addresses.slice(0, 1).map(hostOf)))];
    if (machine && hosts.length > 1)
      yield `The servers at ${listed(hosts)} report the same host name, ${machine}, so they count as one machine. If they are on several, name the servers instead.`;
  }
}

/** Takes a snapshot with all the evidence that the verdict on these names needs. */
export async function collectFor(collector: Collector, names: readonly string[]): Promise<Snapshot> {
  const first = await collector.collect();
  const stopping = new Set(names.flatMap((name) => targetOf(first, name).servers));
  const affected = first.bookieClusters.filter(({ servers }) =>
    servers.some((bookie) => stopping.has(bookie)),
  );
  // Reading every ledger is wasted if the answer is no even without any.
  const withoutLedgers = first.bookieClusters.map((cluster) => ({ ...cluster, placements: [] }));
  const hopeful = { ...first, bookieClusters: withoutLedgers };
  if (affected.length === 0) return first;
  if (!verdictOf(hopeful, names).safe) return hopeful;
  const read = await Promise.all(affected.map((cluster) => collector.withPlacements(cluster)));
  // That may have taken seconds, so ask the servers again.
  const fresh = await collector.collect();
  const withLedgers = (cluster: BookieCluster): BookieCluster => ({
    ...cluster,
    placements: read.find(({ root, metadata }) => root === cluster.root && metadata === cluster.metadata)
      ?.placements,
  });
  return { ...fresh, bookieClusters: fresh.bookieClusters.map(withLedgers) };
}
