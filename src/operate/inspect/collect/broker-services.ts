import {
  canonical,
  type Gap,
  hasAddress,
  type NameServer,
  type RaftGroup,
  type Server,
} from "../snapshot.ts";
import { type Answer, onlyFrom, type Prober } from "./prober.ts";
import { collectGroups } from "./raft-groups.ts";
import { outcomeOf } from "./stream-services.ts";

export interface BrokerParts {
  readonly groups: readonly RaftGroup[];
  readonly nameServers: readonly NameServer[];
  readonly brokerProxies: readonly Server[];
  readonly gaps: readonly Gap[];
}

/** Name servers list brokers and proxies, which list further name servers. */
export async function collectBrokers(
  prober: Prober,
  first: readonly Answer[],
  previous: readonly RaftGroup[],
): Promise<BrokerParts> {
  const answers = new Map<string, Answer>();
  const keyOf = ({ protocol, address }: Answer): string => `${protocol} ${canonical(address)}`;
  const visit = async (answer: Answer): Promise<void> => {
    const earlier = answers.get(keyOf(answer));
    // One name server may still list the previous owner of an address.
    if (earlier !== undefined && (earlier.report !== undefined || answer.report === undefined)) return;
    answers.set(keyOf(answer), answer);
    const { nameServers = [], proxies = [], proxyInstances = [] } = answer.report ?? {};
    const next = [
      ...(answer.brokers ?? []).map(async ({ address, group }) =>
        onlyFrom(await prober.ask("broker", address), ({ broker }) => broker?.group === group),
      ),
      ...nameServers.map((address) => prober.ask("name-server", address)),
      ...proxies.map(async (address, at) =>
        onlyFrom(
          await prober.ask("grpc", address),
          ({ role, instance }) => role === "broker-proxy" && instance === (proxyInstances[at] || instance),
        ),
      ),
    ];
    await Promise.all(next.map(async (pending) => visit(await pending)));
  };
  await Promise.all(first.map(visit));
  const all = [...answers.values()].sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1));
  const serverOf = (role: Server["role"], answer: Answer): Server => ({
    role,
    name: answer.address,
    addresses: [answer.address],
    ...outcomeOf(answer, role),
  });
  const nameServers = distinct(
    all
      .filter(({ protocol }) => protocol === "name-server")
      .map((answer) => ({ ...serverOf("name-server", answer), brokers: answer.brokers })),
  );
  const proxies = all.filter(({ protocol, report }) => protocol === "grpc" && report?.role !== "broker");
  const groups = (await collectGroups(prober, "broker", all, previous)).toSorted((a, b) =>
    a.name < b.name ? -1 : 1,
  );
  // A group whose brokers give no report is still listed, with the members that are registered.
  const registered = nameServers.flatMap(({ brokers = [] }) => brokers);
  for (const name of new Set(registered.map(({ group }) => group))) {
    if (groups.some((group) => group.name === name)) continue;
    const own = all.filter(
      ({ protocol, address }) =>
        protocol === "broker" &&
        registered.some((broker) => broker.group === name && broker.address === address),
    );
    const servers = own
      .map((answer) => onlyFrom(answer, ({ broker }) => broker?.group === name))
      .map((answer) => ({ ...serverOf("broker", answer), node: answer.address }));
    groups.push({
      role: "broker",
      name,
      servers: servers.map((server) => ({ ...server, membership: "voter" })),
    });
  }
  const gaps: Gap[] = [];
  if (nameServers.length > 0 && nameServers.every(({ brokers }) => brokers === undefined))
    gaps.push({
      roles: ["broker", "broker-proxy"],
      text: "Brokers and gRPC proxies cannot be listed, because no name server responds.",
      advice: "Start a name server.",
    });
  const brokerProxies = distinct(proxies.map((answer) => serverOf("broker-proxy", answer)));
  return { groups, nameServers, brokerProxies, gaps };
}

/** One process under two names must not count as its own replacement. */
function distinct<T extends Server>(servers: readonly T[]): readonly T[] {
  const kept: T[] = [];
  for (const server of servers) {
    const { report, addresses } = server;
    const at = kept.findIndex((other) => report !== undefined && other.report?.instance === report.instance);
    const first = kept[at];
    if (first === undefined) kept.push(server);
    else
      kept[at] = {
        ...first,
        addresses: [...first.addresses, ...addresses.filter((address) => !hasAddress(first, address))],
      };
  }
  return kept;
}
