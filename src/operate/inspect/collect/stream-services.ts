import { bookieIds, readBookie } from "../../../core/ledger/metadata/registration.ts";
import { restoreMarkerPath } from "../../../core/ledger/metadata/restore-marker.ts";
import {
  autoRecoveryDisabledPath,
  decommissioningDirectory,
} from "../../../core/ledger/metadata/switches.ts";
import { memberAddress, proxiesNode, readNamespaceId } from "../../../core/stream/proxy-members.ts";
import { commandFaultOf } from "../../../prod/platform/process/command-fault.ts";
import type { Role } from "../../../prod/platform/process/roles.ts";
import { acceptsEntries } from "../diagnose/condition.ts";
import {
  type Bookie,
  type BookieCluster,
  bookiesOf,
  type Gap,
  type Namespace,
  type Server,
} from "../snapshot.ts";
import { MetadataSession } from "./metadata-session.ts";
import { readLatestQuorums, readPlacements } from "./placements.ts";
import { type Answer, onlyFrom, type Prober } from "./prober.ts";
import { searchTree, type TreeLayout } from "./tree-search.ts";

export interface StreamParts {
  readonly bookieClusters: readonly BookieCluster[];
  readonly namespaces: readonly Namespace[];
  readonly gaps: readonly Gap[];
}

const searchAgainMs = 10_000;
const roles: readonly Role[] = ["bookie", "write-proxy"];

/** The report, if it comes from the expected server. */
export function outcomeOf(
  answer: Answer,
  role: Role,
  expected: { readonly bookieId?: string | undefined; readonly clusterId?: string | undefined } = {},
): Pick<Server, "report" | "failure"> {
  const { report, failure } = onlyFrom(
    answer,
    ({ role: actual, bookie, clusterId }) =>
      actual === role &&
      bookie?.id === expected.bookieId &&
      (clusterId === undefined || expected.clusterId === undefined || clusterId === expected.clusterId),
  );
  return { report, failure };
}

/** Finds the bookies and write proxies that are registered with one ensemble of metadata servers. */
export class StreamServices {
  private readonly prober: Prober;
  private readonly named: readonly string[];
  private session: MetadataSession | undefined;
  private layout: { readonly found: TreeLayout; readonly at: number } | undefined;
  private last: StreamParts = { bookieClusters: [], namespaces: [], gaps: [] };

  /** @param named the paths of bookie clusters and namespaces that the user has given. */
  constructor(prober: Prober, named: readonly string[]) {
    this.prober = prober;
    this.named = named;
  }

  /** @param servers the client addresses of the metadata servers that can serve now. */
  async collect(servers: readonly string[]): Promise<StreamParts> {
    try {
      if (servers.length > 0) this.last = await this.read(this.connect(servers.join(",")));
      else this.last = this.withoutMetadata("no metadata server is serving");
    } catch (error) {
      void this.close();
      const { code, message } = commandFaultOf(error);
      this.last = this.withoutMetadata(message, code === "not-authorised");
    }
    const parts = await this.probe(this.last);
    const bookieClusters = await Promise.all(
      parts.bookieClusters.map((cluster) => this.withLatestQuorums(cluster, parts)),
    );
    return { ...parts, bookieClusters };
  }

  /** Without write proxies, only the ledgers show how many bookies the clients need. */
  private async withLatestQuorums(cluster: BookieCluster, parts: StreamParts): Promise<BookieCluster> {
    const { session } = this;
    const hasStreams = parts.namespaces.some(
      (namespace) => namespace.hasHadProxies && bookiesOf(namespace, parts.bookieClusters) === cluster,
    );
    const isUnknown = cluster.servers.some(({ registration }) => registration === "unknown");
    if (session === undefined || hasStreams || isUnknown || cluster.servers.every(acceptsEntries))
      return cluster;
    try {
      return { ...cluster, latestQuorums: await readLatestQuorums(session, cluster.root) };
    } catch (error) {
      // Rethrows a bug. The ledgers may be protected; the diagnosis then assumes the default quorums.
      commandFaultOf(error);
      return cluster;
    }
  }

  /** Adds the placements of a cluster's ledgers. */
  async withPlacements(cluster: BookieCluster): Promise<BookieCluster> {
    const { session } = this;
    if (session?.servers !== cluster.metadata) return cluster;
    const read = readPlacements(session, cluster.root);
    return { ...cluster, placements: await read.catch((error: unknown) => commandFaultOf(error).message) };
  }

  private connect(servers: string): MetadataSession {
    if (this.session?.servers !== servers) void this.close();
    this.session ??= new MetadataSession(servers, this.prober.credentials.access, this.prober.timeoutMs);
    return this.session;
  }

  private async read(session: MetadataSession): Promise<StreamParts> {
    await session.sync();
    if (this.layout === undefined || performance.now() - this.layout.at > searchAgainMs)
      this.layout = { found: await searchTree(session, this.named), at: performance.now() };
    const { roots, namespaces, denied } = this.layout.found;
    const [bookieClusters, spaces] = await Promise.all([
      Promise.all([...roots].sort().map((root) => this.readCluster(session, root))),
      Promise.all(
        [...namespaces.keys()]
          .sort()
          .map((path) => readNamespace(session, path, namespaces.get(path)?.bkLedgersPath)),
      ),
    ]);
    const gaps: Gap[] = [];
    const missing = this.named.filter((path) => !roots.has(path) && !namespaces.has(path));
    // Other applications may protect their znodes too, so a denial matters only if it may hide ours.
    const hidden = roots.size === 0 ? denied : denied.filter((path) => missing.includes(path));
    if (hidden.length > 0)
      gaps.push({
        roles,
        text: `Bookies and write proxies may be missing, because access to ${hidden[0]} is denied.`,
        advice: "Pass the cluster's login with --login.",
      });
    for (const path of missing.filter((candidate) => !denied.includes(candidate)))
      gaps.push({
        roles,
        text: `There is no bookie cluster or namespace at ${path}.`,
        advice: "Check --root and --namespace.",
      });
    return { bookieClusters, namespaces: spaces, gaps };
  }

  private async readCluster(session: MetadataSession, root: string): Promise<BookieCluster> {
    const [{ writable, readOnly }, enrolled = [], leaving = [], disabled, instanceId] = await Promise.all([
      session.run(bookieIds(session.port, root)),
      session.children(`${root}/cookies`),
      session.children(`${root}/${decommissioningDirectory}`),
      session.stat(`${root}/${autoRecoveryDisabledPath}`),
      session.get(`${root}/INSTANCEID`),
    ]);
    const earlier = this.last.bookieClusters.find((cluster) => cluster.root === root)?.servers;
    const bookieOf = async (name: string): Promise<Bookie> => {
      const address =
        (await session.run(readBookie(session.port, root, name)))?.address ??
        earlier?.find((bookie) => bookie.name === name)?.addresses[0] ??
        (/:\d+$/.test(name) ? name : undefined);
      return {
        role: "bookie",
        name,
        addresses: address === undefined ? [] : [address],
        registration: writable.includes(name) ? "writable" : readOnly.includes(name) ? "read-only" : "absent",
        isDecommissioning: leaving.includes(name),
      };
    };
    const names = [...new Set([...writable, ...readOnly, ...enrolled])].sort();
    const servers = await Promise.all(names.map(bookieOf));
    const clusterId = instanceId && new TextDecoder().decode(instanceId.data).trim();
    return {
      root,
      metadata: session.servers,
      clusterId,
      servers,
      isAutoRecoveryDisabled: disabled !== undefined,
      isRestoring: (await session.stat(`${root}/${restoreMarkerPath}`)) !== undefined,
    };
  }

  /** Keeps the servers of the last round, which can still be asked. */
  private withoutMetadata(why: string, isDenied = false): StreamParts {
    const bookieClusters = this.last.bookieClusters.map((cluster) => ({
      ...cluster,
      servers: cluster.servers.map((bookie): Bookie => ({ ...bookie, registration: "unknown" })),
    }));
    const text = `Bookies and write proxies cannot be listed: ${why}.`;
    const advice = isDenied ? "Check the credentials." : "Restore the metadata service.";
    return { bookieClusters, namespaces: this.last.namespaces, gaps: [{ roles, text, advice }] };
  }

  private async probe({ bookieClusters, namespaces, gaps }: StreamParts): Promise<StreamParts> {
    const ask = async <T extends Server>(server: T, clusterId: string | undefined): Promise<T> => {
      const { role, name, addresses } = server;
      if (addresses[0] === undefined)
        return { ...server, failure: { kind: "down", why: "it is not registered" } };
      const answer = await this.prober.ask(role === "bookie" ? role : "grpc", addresses[0]);
      return {
        ...server,
        ...outcomeOf(answer, role, { bookieId: role === "bookie" ? name : undefined, clusterId }),
      };
    };
    const askAll = <
      S extends Server,
      T extends { readonly servers: readonly S[]; readonly clusterId?: string | undefined },
    >(
      services: readonly T[],
    ) =>
      Promise.all(
        services.map(async (service) => ({
          ...service,
          servers: await Promise.all(service.servers.map((server) => ask(server, service.clusterId))),
        })),
      );
    const [clusters, spaces] = await Promise.all([askAll(bookieClusters), askAll(namespaces)]);
    return { bookieClusters: clusters, namespaces: spaces, gaps };
  }

  async close(): Promise<void> {
    const { session } = this;
    this.session = undefined;
    await session?.close();
  }
}

async function readNamespace(
  session: MetadataSession,
  path: string,
  root: string | undefined,
): Promise<Namespace> {
  const names = await session.children(`${path}/${proxiesNode}`);
  const members = await Promise.all(
    (names ?? []).map((name) => session.get(`${path}/${proxiesNode}/${name}`)),
  );
  const addresses = new Set(members.flatMap((member) => (member && memberAddress(member.data)) ?? []));
  const servers = [...addresses]
    .sort()
    .map((name): Server => ({ role: "write-proxy", name, addresses: [name] }));
  const clusterId = names && (await session.run(readNamespaceId(session.port, `${path}/${proxiesNode}`)));
  return { path, metadata: session.servers, root, clusterId, hasHadProxies: names !== undefined, servers };
}
