import * as fs from "node:fs";
import * as path from "node:path";
import { freePort, freePortRange, freePorts } from "../free-ports.ts";
import type { Processes } from "./processes.ts";
import { localAddress, type Server } from "./server.ts";

/** One function for each role. It writes the configuration and returns the server, which is not started yet. */

export interface RoleOptions {
  /** Further lines of the configuration file. */
  readonly settings?: readonly string[] | undefined;
  /** Also open the HTTP port, which log nodes, bookies and write proxies always have. Metrics cost CPU time. */
  readonly isMonitored?: boolean;
  /** For a single server on existing data: its directory. By default it is new. */
  readonly name?: string;
  /** For servers on existing data: the first one's port. The others follow at intervals of `portStep`. */
  readonly port?: number | undefined;
}

const portStep = 3;
export const ledgersRoot = "/ledgers";

export const peerList = (ports: readonly number[]): string =>
  ports.map((port, n) => `n${n}-${localAddress(port)}`).join(";");

export const addressList = (servers: readonly Server[], separator: string): string =>
  servers.map(({ address }) => address).join(separator);

async function allocate(processes: Processes, role: Server["role"], options: RoleOptions) {
  const { port = await freePort(), name = `${role}-${port}`, settings = [] } = options;
  const data = processes.path(name);
  const httpPort = options.isMonitored === true ? await freePort() : 0;
  const withHttp = httpPort === 0 ? settings : [`httpPort=${httpPort}`, ...settings];
  return { plan: { role, port, httpPort, data }, config: `${data}.conf`, settings, withHttp };
}

export async function logNode(
  processes: Processes,
  { id, port, peers }: { readonly id: string; readonly port: number; readonly peers: string },
  flags: readonly string[],
): Promise<Server> {
  const { plan } = await allocate(processes, "log", { name: id, port, isMonitored: true });
  const own = ["--self-id", id, "--peers", peers, "--data", plan.data, "--http-port", `${plan.httpPort}`];
  // Every release has `start`, but it runs no program.
  const command = flags.includes("--program") ? ["serve", "log"] : ["start"];
  return processes.add({ ...plan, id, command: ["quorumlog", ...command, ...own, ...flags] });
}

/** Server N has its data in the directory `N`, which may exist. Apache ZooKeeper can run with the same files. */
export async function metadataServers(
  processes: Processes,
  size: number,
  options: RoleOptions = {},
): Promise<Server[]> {
  const members: string[] = [];
  for (let id = 1; size > 1 && id <= size; id++)
    members.push(`server.${id}=127.0.0.1:${(await freePorts(2)).join(":")}`);
  const servers: Server[] = [];
  for (let id = 1; id <= size; id++) {
    const port = options.port && options.port + portStep * (id - 1);
    const { plan, config, withHttp } = await allocate(processes, "metadata", {
      name: `${id}`,
      ...options,
      port,
    });
    fs.mkdirSync(plan.data, { recursive: true });
    if (options.name === undefined) fs.writeFileSync(path.join(plan.data, "myid"), `${id}\n`);
    const lines = [`dataDir=${plan.data}`, `clientPort=${plan.port}`, ...withHttp, ...members];
    servers.push(processes.add({ ...plan, id: `zk${id}`, command: ["dlog", "zookeeper", config] }, lines));
  }
  return servers;
}

export const bookieClusterSettings = (zkServers: string): readonly string[] => [
  `zkServers=${zkServers}`,
  `zkLedgersRootPath=${ledgersRoot}`,
  "advertisedAddress=127.0.0.1",
];

export async function bookie(
  processes: Processes,
  zkServers: string,
  options: RoleOptions = {},
): Promise<Server> {
  const { plan, config, settings } = await allocate(processes, "bookie", { ...options, isMonitored: true });
  return processes.add({ ...plan, command: ["dlog", "bookie", "--conf", config] }, [
    ...bookieClusterSettings(zkServers),
    `bookiePort=${plan.port}`,
    `codahaleStatsHttpPort=${plan.httpPort}`,
    `journalDirectory=${plan.data}/journal`,
    `ledgerDirectories=${plan.data}/ledgers`,
    ...settings,
  ]);
}

export async function writeProxy(
  processes: Processes,
  namespace: string,
  options: RoleOptions = {},
): Promise<Server> {
  const { plan, config, settings } = await allocate(processes, "write-proxy", {
    ...options,
    isMonitored: true,
  });
  const environment = {
    WP_CONF_FILE: config,
    WP_NAMESPACE: namespace,
    WP_SERVICE_PORT: `${plan.port}`,
    WP_STATS_PORT: `${plan.httpPort}`,
    WP_SHARD_ID: `${processes.withRole(plan.role).length}`,
  };
  return processes.add({ ...plan, command: ["dlog", "writeproxy"], environment }, settings);
}

export async function nameServer(processes: Processes, options: RoleOptions = {}): Promise<Server> {
  const { plan, config, withHttp } = await allocate(processes, "name-server", options);
  const lines = [`listenPort=${plan.port}`, ...withHttp];
  return processes.add({ ...plan, command: ["mq", "mqnamesrv", "-c", config] }, lines);
}

/** A group with one broker for each peer port. */
export async function brokers(
  processes: Processes,
  { nameServers, peerPorts }: { readonly nameServers: string; readonly peerPorts: readonly number[] },
  options: RoleOptions = {},
): Promise<Server[]> {
  const servers: Server[] = [];
  for (const n of peerPorts.keys()) {
    // Clients with the VIP channel connect to listenPort - 2, so nothing else may listen there.
    const port = options.port === undefined ? (await freePortRange(3)) + 2 : options.port + portStep * n;
    const { plan, config, withHttp } = await allocate(processes, "broker", { ...options, port });
    const lines = [
      ...[`listenPort=${port}`, `namesrvAddr=${nameServers}`, `storePathRootDir=${plan.data}`],
      ...[`dLegerPeers=${peerList(peerPorts)}`, `dLegerSelfId=n${n}`, ...withHttp],
    ];
    servers.push(
      processes.add({ ...plan, id: `RaftNode00/n${n}`, command: ["mq", "mqbroker", "-c", config] }, lines),
    );
  }
  return servers;
}

export async function brokerProxy(
  processes: Processes,
  nameServers: string,
  options: RoleOptions = {},
): Promise<Server> {
  const { plan, config, withHttp } = await allocate(processes, "broker-proxy", options);
  const lines = [`listenPort=${plan.port}`, ...withHttp];
  return processes.add({ ...plan, command: ["mq", "mqproxy", "-n", nameServers, "-c", config] }, lines);
}
