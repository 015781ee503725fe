/** The servers of each service on one machine, and their order. Clients are loaded only where they are needed. */
import * as fs from "node:fs";
import * as path from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { LogError } from "../../../core/base/errors.ts";
import { leadersIn, noLeaderAt } from "../../../core/broker/client/topic-route.ts";
import { requests } from "../../../core/broker/protocol/codes.ts";
import { plainAccess } from "../../clients/common/cluster-access.ts";
import { RemotingClient } from "../../clients/queues/remoting-client.ts";
import { defaultLedgersRoot, defaultNamespacePath, zkTimeoutMs } from "../../platform/process/defaults.ts";
import { promisedTask } from "../../platform/process/promised.ts";
import type { LocalServer, StartServers } from "./local-server.ts";
import { local } from "./ports.ts";
import { imports } from "./sequence.ts";

/** An HTTP port of 0 is disabled. */
export type LogPorts = readonly (readonly [port: number, httpPort: number])[];

/** A standalone server needs no Raft port. */
export type MetadataPorts = readonly (readonly [port: number, raftPort?: number])[];

export interface StreamPorts {
  readonly metadata: MetadataPorts;
  readonly bookies: readonly number[];
  readonly proxies: readonly (readonly [port: number, httpPort: number])[];
}

export interface BrokerPorts {
  readonly nameServer: number;
  readonly members: readonly (readonly [port: number, raftPort: number])[];
  /** Without it, there is no gRPC proxy. */
  readonly proxy?: number;
}

const leaderMsMax = 60_000;
const pollMs = 20;

export const peerList = (ports: readonly number[]): string =>
  ports.map((port, n) => `n${n}-${local(port)}`).join(";");
export const metadataAt = (ports: MetadataPorts): string => ports.map(([port]) => local(port)).join(",");
export const namespaceAt = (ports: MetadataPorts): string =>
  `distributedlog://${metadataAt(ports).replaceAll(",", ";")}${defaultNamespacePath}`;

export async function startLog(start: StartServers, directory: string, nodes: LogPorts): Promise<void> {
  const dLegerPeers = peerList(nodes.map(([port]) => port));
  await start(
    nodes.map(([port, httpPort], n) => {
      const name = `log-n${n}`;
      const storePathRootDir = path.join(directory, name);
      const settings = { dLegerPeers, dLegerSelfId: `n${n}`, storePathRootDir, httpPort };
      return { role: "log", name, port, settings };
    }),
  );
}

export async function startMetadata(
  start: StartServers,
  directory: string,
  members: MetadataPorts,
): Promise<void> {
  const lines = members.flatMap(([port, raftPort], n) =>
    raftPort === undefined ? [] : [[`server.${n + 1}`, `${local(raftPort)};${local(port)}`]],
  );
  await start(
    members.map(([port, raftPort], n) => {
      const name = raftPort === undefined ? "metadata" : `metadata-${n + 1}`;
      const dataDir = path.join(directory, name);
      fs.mkdirSync(dataDir, { recursive: true });
      if (raftPort !== undefined) fs.writeFileSync(path.join(dataDir, "myid"), `${n + 1}\n`);
      const settings = { dataDir, clientPort: port, tickTime: 1_000, ...Object.fromEntries(lines) };
      return { role: "metadata", name, port, settings };
    }),
  );
}

/** Starts metadata servers, bookies and write proxies, and creates the namespace unless it exists. */
export async function startStreams(
  start: StartServers,
  directory: string,
  ports: StreamPorts,
): Promise<void> {
  const zkServers = metadataAt(ports.metadata);
  await startMetadata(start, directory, ports.metadata);
  await provision(zkServers);
  await start(
    ports.bookies.map((port, n) => {
      const name = `bookie-${n + 1}`;
      const settings = {
        zkServers,
        zkLedgersRootPath: defaultLedgersRoot,
        bookiePort: port,
        advertisedAddress: "127.0.0.1",
        journalDirectory: path.join(directory, name, "journal"),
        ledgerDirectories: path.join(directory, name, "ledgers"),
      };
      return { role: "bookie", name, port, settings };
    }),
  );
  const namespace = namespaceAt(ports.metadata);
  await start(
    ports.proxies.map(([port, statsPort], n) => {
      const options = { namespace, port, statsPort, shard: n + 1 };
      return { role: "write-proxy", name: `write-proxy-${n + 1}`, port, settings: {}, options };
    }),
  );
}

async function provision(zkServers: string): Promise<void> {
  const { findBinding } = await imports.run(() => import("../../../core/stream/binding.ts"));
  const { withMetadata } = await imports.run(() => import("../bookie/cluster-tools.ts"));
  const { ensureFormatted, ensureNamespace } = await imports.run(() => import("../write-proxy/provision.ts"));
  await withMetadata(
    { zkServers, zkTimeoutMs },
    async (metadata) => {
      await ensureFormatted(metadata, defaultLedgersRoot);
      if ((await promisedTask(findBinding(metadata, defaultNamespacePath))) !== undefined) return;
      const namespace = { servers: zkServers, path: defaultNamespacePath };
      await ensureNamespace(metadata, namespace, { servers: zkServers, root: defaultLedgersRoot });
    },
    plainAccess,
  );
}

/** Starts a name server, a group of brokers and the gRPC proxy, and waits for the group's leader. */
export async function startBrokers(
  start: StartServers,
  directory: string,
  { nameServer, members, proxy }: BrokerPorts,
): Promise<void> {
  const namesrvAddr = local(nameServer);
  const kvConfigPath = path.join(directory, "name-server", "kvConfig.json");
  await start([
    {
      role: "name-server",
      name: "name-server",
      port: nameServer,
      settings: { listenPort: nameServer, kvConfigPath },
    },
  ]);
  const servers = members.map(([port], n): LocalServer => {
    const name = `broker-n${n}`;
    const settings = {
      brokerClusterName: "RaftCluster",
      brokerName: "RaftNode00",
      listenPort: port,
      // The ports may be consecutive.
      vipChannelEnabled: "false",
      namesrvAddr,
      storePathRootDir: path.join(directory, name),
      dLegerPeers: peerList(members.map(([, raftPort]) => raftPort)),
      dLegerSelfId: `n${n}`,
    };
    return { role: "broker", name, port, settings };
  });
  if (proxy !== undefined) {
    const settings = { grpcServerPort: proxy, namesrvAddr };
    servers.push({ role: "broker-proxy", name: "broker-proxy", port: proxy, settings });
  }
  await start(servers);
  await waitForBrokerLeader(namesrvAddr);
}

async function waitForBrokerLeader(nameServer: string): Promise<void> {
  const client = new RemotingClient();
  try {
    for (const deadline = performance.now() + leaderMsMax; ; await pause(pollMs)) {
      try {
        if (leadersIn((await client.send(nameServer, requests.getClusterInfo)).body).length > 0) return;
        throw new LogError("unavailable", noLeaderAt(nameServer));
      } catch (error) {
        if (!(error instanceof LogError) || performance.now() > deadline) throw error;
      }
    }
  } finally {
    await client.close();
  }
}
