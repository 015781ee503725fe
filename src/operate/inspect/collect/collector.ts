import { roles } from "../../../prod/platform/process/roles.ts";
import { unknownHost } from "../../../prod/runtime/status/exchange.ts";
import type { ServerReport } from "../../../prod/runtime/status/report.ts";
import { mayServe } from "../diagnose/condition.ts";
import { nouns } from "../diagnose/wording.ts";
import {
  type BookieCluster,
  type Gap,
  hasAddress,
  hostOf,
  type RaftGroup,
  type RaftRole,
  type RaftServer,
  type Snapshot,
  serversOf,
} from "../snapshot.ts";
import { collectBrokers } from "./broker-services.ts";
import { type Answer, type Credentials, onlyFrom, Prober, type Protocol } from "./prober.ts";
import { collectGroups } from "./raft-groups.ts";
import { type StreamParts, StreamServices } from "./stream-services.ts";

/** An address at which the discovery begins. */
export interface Seed {
  readonly address: string;
  /** Undefined if it is not known what kind of server it is. */
  readonly protocol: Protocol | undefined;
  /** The other reading of `a-b:1` in a list of peers, for when the host `b` does not exist. */
  readonly otherwise?: string | undefined;
  /** A default address, at which nothing needs to run. */
  readonly isOptional: boolean;
}

export interface Sources {
  readonly seeds: readonly Seed[];
  /** The paths of bookie clusters and namespaces that the search of the metadata may not find. */
  readonly paths: readonly string[];
  readonly credentials: Credentials;
  /** For each request. */
  readonly timeoutMs: number;
}

const nothing: Snapshot = {
  groups: [],
  bookieClusters: [],
  namespaces: [],
  nameServers: [],
  brokerProxies: [],
  gaps: [],
};
const protocolOfPort: { readonly [port: string]: Protocol } = {
  2181: "metadata",
  2281: "metadata",
  9876: "name-server",
};
const rolesOf = {
  grpc: ["log"],
  metadata: ["metadata", "bookie", "write-proxy"],
  "name-server": ["name-server", "broker", "broker-proxy"],
  broker: ["name-server", "broker", "broker-proxy"],
  bookie: ["bookie"],
} as const;
const isResponse = ({ failure }: Answer): boolean => failure === undefined || failure.kind === "no-report";

/** Takes snapshots of a cluster. It remembers the servers that it has found, so it outlives the first ones. */
export class Collector {
  private readonly sources: Sources;
  private readonly prober: Prober;
  private readonly detected = new Map<string, Protocol>();
  /** One for each ensemble of metadata servers. */
  private readonly streams: StreamServices[] = [];
  /** The answers of this round that `lookAhead` has seen. */
  private readonly followed = new Set<Answer>();
  private last = nothing;

  constructor(sources: Sources) {
    this.sources = sources;
    this.prober = new Prober(sources.credentials, sources.timeoutMs);
  }

  /** One call at a time. */
  async collect(): Promise<Snapshot> {
    const { prober, last, sources } = this;
    prober.beginRound();
    this.followed.clear();
    const [seeded, remembered] = await Promise.all([
      Promise.all(sources.seeds.map((seed) => this.askSeed(seed).then((answer) => this.lookAhead(answer)))),
      Promise.all([
        ...last.groups.flatMap((group) =>
          group.servers.flatMap((server) => this.askKnown(group, server) ?? []),
        ),
        ...last.nameServers.map(({ name }) => prober.ask("name-server", name)),
        // A proxy that has restarted is found again through a name server.
        ...last.brokerProxies.map(async ({ name, report }) =>
          onlyFrom(await prober.ask("grpc", name), ({ instance }) => instance === report?.instance),
        ),
        // Their answers are needed later. Asking now lets the time limits of paused servers overlap.
        ...last.bookieClusters
          .flatMap(({ servers }) => servers.flatMap(({ addresses }) => addresses))
          .map((address) => prober.ask("bookie", address)),
      ]),
    ]);
    const answers = [...seeded.filter(isResponse), ...remembered];
    const ofBrokers = answers.filter(
      ({ protocol, report }) => protocol === "name-server" || report?.role.startsWith("broker") === true,
    );
    const [logs, streams, brokers] = await Promise.all([
      this.groupsOf("log", answers, seeded),
      this.collectStreams(answers, seeded),
      collectBrokers(prober, ofBrokers, last.groups),
    ]);
    const found: Snapshot = {
      groups: [
        ...logs,
        ...streams.groups,
        ...brokers.groups,
        ...this.vanished("broker", brokers.groups, answers),
      ],
      bookieClusters: streams.parts.flatMap(({ bookieClusters }) => bookieClusters),
      namespaces: streams.parts.flatMap(({ namespaces }) => namespaces),
      nameServers: brokers.nameServers,
      brokerProxies: brokers.brokerProxies,
      gaps: [...streams.parts.flatMap(({ gaps }) => gaps), ...brokers.gaps],
    };
    const unexplained = sources.seeds.flatMap((seed, at) => gapOf(seed, seeded[at] as Answer, found));
    this.last = { ...found, gaps: [...unexplained, ...found.gaps, ...missingBookies(found)] };
    return this.last;
  }

  /** Adds the placements of a cluster's ledgers, which takes a request per ledger. */
  async withPlacements(cluster: BookieCluster): Promise<BookieCluster> {
    for (const streams of this.streams) cluster = await streams.withPlacements(cluster);
    return cluster;
  }

  /**
   * Begins the requests that an answer will lead to. Otherwise each step of the discovery would wait for its own
   * paused server, one after another.
   */
  private lookAhead(answer: Answer): Answer {
    const { prober, followed, last } = this;
    if (followed.has(answer)) return answer;
    followed.add(answer);
    const { brokers = [], report } = answer;
    const hadReport = (address: string): boolean =>
      last.groups.some(({ servers }) =>
        servers.some((server) => server.report && hasAddress(server, address)),
      );
    const members = report?.role === "log" || prober.mayAskPeerPorts ? (report?.raft?.members ?? []) : [];
    const peers = members.filter(({ node, address }) => node !== report?.raft?.node && !hadReport(address));
    const next = [
      ...peers.map(({ address }) => prober.ask("grpc", address)),
      ...brokers.map(({ address }) => prober.ask("broker", address)),
      ...(report?.nameServers ?? []).map((address) => prober.ask("name-server", address)),
      ...(report?.proxies ?? []).map((address) => prober.ask("grpc", address)),
    ];
    // A failure is reported by the step that needs the answer.
    for (const pending of next) pending.then((found) => this.lookAhead(found)).catch(() => undefined);
    return answer;
  }

  private askKnown({ role, clusterId }: RaftGroup, server: RaftServer): Promise<Answer> | undefined {
    const [address] = server.addresses;
    if (address === undefined) return undefined;
    const isOfGroup = (report: ServerReport): boolean =>
      report.role === role && (!clusterId || !report.raft?.cluster || report.raft.cluster === clusterId);
    const protocol = role === "log" || address === server.peerAddress ? "grpc" : role;
    return this.prober.ask(protocol, address).then((answer) => onlyFrom(answer, isOfGroup));
  }

  /** Tries one protocol after another. A server logs the wrong ones, so the right one is remembered. */
  private async askSeed({ address, protocol, otherwise }: Seed): Promise<Answer> {
    if (otherwise !== undefined && (await this.prober.ask("grpc", address)).failure === unknownHost)
      return await this.prober.ask("grpc", otherwise);
    const known = protocol ?? this.detected.get(address);
    if (known !== undefined) return await this.prober.ask(known, address);
    const likely = protocolOfPort[address.split(":").at(-1) ?? ""] ?? "grpc";
    let refusal: Answer | undefined;
    for (const candidate of new Set<Protocol>([likely, "grpc", "metadata", "name-server", "broker"])) {
      const answer = await this.prober.ask(candidate, address);
      if (isResponse(answer)) this.detected.set(address, candidate);
      if (isResponse(answer) || (refusal === undefined && answer.failure?.kind !== "refused")) return answer;
      const isVague = refusal?.failure?.code === "closed" || refusal?.failure?.code === "other-protocol";
      if (refusal === undefined || (isVague && answer.failure?.kind === "refused")) refusal = answer;
      if (answer.failure?.kind === "silent") break;
    }
    return refusal as Answer;
  }

  private async groupsOf(
    role: "log" | "metadata",
    answers: readonly Answer[],
    seeded: readonly Answer[],
  ): Promise<readonly RaftGroup[]> {
    const groups = await collectGroups(this.prober, role, answers, this.last.groups);
    const all = [...groups, ...this.vanished(role, groups, answers)];
    if (all.some(({ clusterId }) => clusterId !== undefined)) return all;
    // Servers without a report do not list their members, so the given addresses count, also those that are down.
    const protocol = role === "log" ? "grpc" : role;
    const given = seeded.filter((answer) => answer.protocol === protocol && answer.failure !== undefined);
    if (!given.some(isResponse)) return all;
    const servers = given.map(
      ({ address, failure }): RaftServer => ({
        role,
        name: address,
        node: address,
        addresses: [address],
        membership: "voter",
        failure,
      }),
    );
    return [{ role, name: role, servers }];
  }

  /** The groups of the last round of which no member gives a report now. */
  private vanished(role: RaftRole, found: readonly RaftGroup[], answers: readonly Answer[]): RaftGroup[] {
    // A group that was recreated has a new id. One whose servers gave no report had no id, and no name.
    const isSuccessor = (group: RaftGroup, next: RaftGroup): boolean =>
      (Boolean(group.clusterId) && group.clusterId === next.clusterId) ||
      ((group.name === next.name || group.clusterId === undefined) &&
        group.servers.some(({ addresses }) =>
          addresses.some((address) => next.servers.some((server) => hasAddress(server, address))),
        ));
    const failed = (server: RaftServer): RaftServer => {
      const failure = answers.find((answer) => answer.failure && hasAddress(server, answer.address))?.failure;
      return {
        ...server,
        report: undefined,
        failure: failure ?? { kind: "silent", why: "it gave no report" },
      };
    };
    return this.last.groups
      .filter((group) => group.role === role && !found.some((next) => isSuccessor(group, next)))
      .map((group) => ({ ...group, servers: group.servers.map(failed) }));
  }

  private async collectStreams(
    answers: readonly Answer[],
    seeded: readonly Answer[],
  ): Promise<{ readonly groups: readonly RaftGroup[]; readonly parts: readonly StreamParts[] }> {
    const groups = await this.groupsOf("metadata", answers, seeded);
    const parts = groups.map(async (group, at) => {
      const candidates = group.servers.filter(mayServe).map(({ addresses }) => addresses);
      // A server may have both a plaintext and a TLS port, so use the one that responds.
      const usable = await Promise.all(
        candidates.map(async (addresses) => {
          for (const address of addresses.slice(0, Math.max(1, addresses.length - 1)))
            if (isResponse(await this.prober.ask("metadata", address))) return [address];
          return [];
        }),
      );
      this.streams[at] ??= new StreamServices(this.prober, this.sources.paths);
      const part = await this.streams[at].collect(usable.flat());
      return { part, group: { ...group, metadata: usable.flat().join(",") } };
    });
    const all = await Promise.all(parts);
    return { groups: all.map(({ group }) => group), parts: all.map(({ part }) => part) };
  }

  async close(): Promise<void> {
    await Promise.all(this.streams.map((services) => services.close()));
  }
}

/** A namespace may keep its bookies on other metadata servers. */
function missingBookies({ namespaces, bookieClusters }: Snapshot): readonly Gap[] {
  return namespaces
    .filter(
      ({ root, servers }) => servers.length > 0 && !bookieClusters.some((cluster) => cluster.root === root),
    )
    .map(({ path }) => ({
      roles: ["bookie"],
      text: `The bookies of the namespace ${path} were not found.`,
      advice: "Pass the metadata servers and the --root that `quorumlog namespace show` prints.",
    }));
}

/** A seed that is not among the servers that were found may belong to a service that is missing altogether. */
function gapOf({ protocol, isOptional }: Seed, answer: Answer, found: Snapshot): readonly Gap[] {
  const servers = serversOf(found);
  const { address, failure, report } = answer;
  if (servers.some((server) => hasAddress(server, address))) return [];
  if (failure === undefined) {
    if (report?.role !== "write-proxy") return [];
    const advice = "Pass the address of a metadata server.";
    return [
      { roles: rolesOf.metadata, text: `${address} is a write proxy, which lists no other servers.`, advice },
    ];
  }
  if (isOptional && failure.kind === "down") return [];
  // The client port of a member that is down may be unknown.
  const isListed = found.groups
    .filter(({ clusterId }) => clusterId !== undefined)
    .flatMap((group) => (group.role === protocol || protocol === undefined ? group.servers : []))
    .some(({ role, report, addresses: [peer = "", other] }) => {
      return (
        role !== "log" && report === undefined && other === undefined && hostOf(peer) === hostOf(address)
      );
    });
  if (isListed) return [];
  const advice = {
    down: "Start it, or correct the address.",
    silent: "Check the address, and whether that process is paused or overloaded.",
    refused: "Check the credentials, and that it is a log node, a metadata server or a name server.",
    "no-report": "Upgrade it.",
  }[failure.kind];
  const what = protocol === undefined ? "server" : nouns[rolesOf[protocol][0]];
  const text = `Nothing is known about the ${what} at ${address}: ${failure.why}.`;
  return [{ roles: protocol === undefined ? roles : rolesOf[protocol], text, advice }];
}
