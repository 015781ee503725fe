import * as fs from "node:fs";
import { freePorts } from "#harness/free-ports";
import { retry } from "#harness/processes";
import { logGroup } from "#harness/servers/log-group";
import type { Processes } from "#harness/servers/processes";
import { addressList, bookie, brokers, metadataServers, nameServer } from "#harness/servers/roles";
import { type Server, startAll } from "#harness/servers/server";
import { startStreamCluster } from "#harness/servers/stream-cluster";
import type { Hardware } from "./hardware.ts";
import type { Service, Target } from "./writers.ts";

/** The servers of one service, with their default settings. */
export interface Stack {
  /** Its Raft group: for ledgers and streams, the metadata server. */
  readonly group: readonly Server[];
  readonly target: Target;
}

const monitored = { isMonitored: true };

export function leaderOf(group: readonly Server[]): Promise<Server> {
  return retry("a leader", async () => {
    for (const server of group.filter(({ isRunning }) => isRunning))
      for (const [name, value] of await server.metrics())
        if (name.startsWith("quorumlog_role{") && name.includes('"leader"') && value === 1) return server;
    throw new Error("no server reports that it is the leader");
  });
}

export async function followerOf(group: readonly Server[]): Promise<Server> {
  const leader = await leaderOf(group);
  return group.find((server) => server !== leader) ?? leader;
}

async function startReady(servers: readonly Server[]): Promise<void> {
  await startAll(servers);
  await Promise.all(servers.map((server) => server.ready()));
}

/** The slow links are in front of the peer ports, so clients of metadata servers and brokers do not cross them. */
async function startGroup(
  hardware: Hardware,
  service: Service,
  group: readonly Server[],
  peerPorts: readonly number[],
  address = "",
): Promise<Stack> {
  for (const [n, server] of group.entries()) await hardware.apply(server, peerPorts[n] as number);
  await startReady(group);
  const leader = await leaderOf(group);
  const ports = [leader, ...group.filter((server) => server !== leader)].map(({ port }) => port);
  return { group, target: { service, address, ports } };
}

async function startBookies(processes: Processes, hardware: Hardware, service: Service): Promise<Stack> {
  const streams = await startStreamCluster(processes, 1, monitored);
  const { zkServers } = streams.cluster;
  for (let n = 0; n < 3; n++) {
    const server = await bookie(processes, zkServers);
    await hardware.apply(server, server.port, `${server.data}/journal`);
  }
  await startReady(processes.withRole("bookie"));
  if (service === "stream") await streams.startProxy();
  const address = service === "stream" ? streams.namespace : zkServers;
  return { group: streams.metadata, target: { service, address, ports: [] } };
}

/** @param areClientsFar whether the clients of a log cross the slow links too. Those of bookies always do. */
export async function startStack(
  processes: Processes,
  hardware: Hardware,
  service: Service,
  areClientsFar = false,
): Promise<Stack> {
  if (service === "ledger" || service === "stream") return await startBookies(processes, hardware, service);
  if (service === "log") {
    const { nodes, peers } = await logGroup(processes);
    const bypasses = hardware.bottleneck === "link" && !areClientsFar;
    const address = bypasses ? peers.replaceAll("127.0.0.1", "127.0.0.2") : peers;
    return await startGroup(
      hardware,
      service,
      nodes,
      nodes.map(({ port }) => port),
      address,
    );
  }
  if (service === "metadata") {
    const group = await metadataServers(processes, 3, monitored);
    const config = fs.readFileSync((group[0] as Server).config, "utf8");
    const peerPorts = [...config.matchAll(/^server\.\d+=[\d.]+:(\d+)/gm)].map(([, port]) => Number(port));
    return await startGroup(hardware, service, group, peerPorts);
  }
  const nameServers = addressList([await (await nameServer(processes)).start()], ";");
  const peerPorts = await freePorts(3);
  const group = await brokers(processes, { nameServers, peerPorts }, monitored);
  return await startGroup(hardware, service, group, peerPorts, nameServers);
}
