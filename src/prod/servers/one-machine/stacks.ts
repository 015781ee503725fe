/** The servers of each service on one machine, and their order. Clients are loaded only where they are needed. */

import * as fs from "node:fs";
import * as path from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { LogError } from "../../../core/base/errors.ts";
import { leadersIn, noLeaderAt } from "../../../core/broker/client/topic-route.ts";
import { requests } from "../../../core/broker/protocol/codes.ts";
import { type ClusterAccess, plainAccess } from "../../clients/common/cluster-access.ts";
import { RemotingClient } from "../../clients/queues/remoting-client.ts";
import { defaultLedgersRoot, defaultNamespacePath, zkTimeoutMs } from "../../platform/process/defaults.ts";
import { promisedTask } from "../../platform/process/promised.ts";
import type { StartServers } from "./local-server.ts";
import { local } from "./ports.ts";
import { imports } from "./sequence.ts";
import {
  bookie,
  broker,
  brokerProxy,
  logNode,
  metadataServer,
  nameServer,
  type Placed,
  peerListOf,
  writeProxy,
} from "./server-settings.ts";
import type { LogServiceName } from "./services.ts";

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

export const peerList = (ports: readonly number[]): string => peerListOf(ports.map(local));
export const metadataAt = (ports: MetadataPorts): string => ports.map(([port]) => local(port)).join(",");
export const namespaceAt = (ports: MetadataPorts): string =>
  `distributedlog://${metadataAt(ports).replaceAll(",", ";")}${defaultNamespacePath}`;

const at = (directory: string, name: string, port: number): Placed => ({
  name,
  directory,
  address: local(port),
});

export async function startLog(
  start: StartServers,
  directory: string,
  nodes: LogPorts,
  service: LogServiceName = "log",
): Promise<void> {
  const peers = nodes.map(([port]) => local(port));
  await start(
    nodes.map(([port, httpPort], self) =>
      logNode(at(directory, `${service}-n${self}`, port), { peers, self }, service, httpPort),
    ),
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
      return metadataServer(at(directory, name, port), {
        clientPort: port,
        tickTime: 1_000,
        ...Object.fromEntries(lines),
      });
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
  await provision(zkServers, plainAccess);
  await start(ports.bookies.map((port, n) => bookie(at(directory, `bookie-${n + 1}`, port), zkServers)));
  const namespace = namespaceAt(ports.metadata);
  await start(
    ports.proxies.map(([port, statsPort], n) =>
      writeProxy(at(directory, `write-proxy-${n + 1}`, port), { namespace, statsPort, shard: n + 1 }),
    ),
  );
}

/** Formats the ledger metadata and creates the default namespace, unless they exist. */
export async function provision(zkServers: string, access: ClusterAccess): Promise<void> {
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
    access,
  );
}

/** Starts a name server, a group of brokers and the gRPC proxy, and waits for the group's leader. */
export async function startBrokers(
  start: StartServers,
  directory: string,
  ports: BrokerPorts,
): Promise<void> {
  const { members, proxy } = ports;
  const namesrvAddr = local(ports.nameServer);
  await start([nameServer(at(directory, "name-server", ports.nameServer))]);
  const peers = members.map(([, raftPort]) => local(raftPort));
  const servers = members.map(([port], self) =>
    broker(at(directory, `broker-n${self}`, port), { peers, self }, namesrvAddr),
  );
  if (proxy !== undefined) servers.push(brokerProxy(at(directory, "broker-proxy", proxy), namesrvAddr));
  await start(servers);
  await waitForBrokerLeader(namesrvAddr);
}

async function waitForBrokerLeader(address: string): Promise<void> {
  const client = new RemotingClient();
  try {
    for (const deadline = performance.now() + leaderMsMax; ; await pause(pollMs)) {
      try {
        if (leadersIn((await client.send(address, requests.getClusterInfo)).body).length > 0) return;
        throw new LogError("unavailable", noLeaderAt(address));
      } catch (error) {
        if (!(error instanceof LogError) || performance.now() > deadline) throw error;
      }
    }
  } finally {
    await client.close();
  }
}
