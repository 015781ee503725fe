import { setTimeout as pause } from "node:timers/promises";
import type { RemotingCommand } from "#core/broker/protocol/remoting";
import { freePort } from "#harness/free-ports";
import type { Processes } from "#harness/servers/processes";
import { bookie, brokers, metadataServers, nameServer, writeProxy } from "#harness/servers/roles";
import type { Server } from "#harness/servers/server";
import { formatStreamCluster, namespaceAt } from "#harness/servers/stream-cluster";
import type { RemotingClient } from "#prod/clients/queues/remoting-client";

type Ports = Partial<
  Record<"metadata" | "bookie" | "proxy" | "broker" | "brokerPeer" | "nameServer", number>
>;
type Settings = Partial<Record<"metadata" | "broker", readonly string[]>>;
export type SingleServers = Awaited<ReturnType<typeof singleServers>>;

/** One server of each role, not started yet. Nothing expires, so the fixtures do not age. */
export async function singleServers(processes: Processes, ports: Ports = {}, more: Settings = {}) {
  const options = (name: keyof Ports, settings: readonly string[]) => ({ name, port: ports[name], settings });
  const [metadata] = (await metadataServers(
    processes,
    1,
    options("metadata", ["tickTime=1000", ...(more.metadata ?? [])]),
  )) as [Server];
  const zkServers = metadata.address;
  const namespace = namespaceAt(zkServers);
  const quorums = ["bkcEnsembleSize=1", "bkcWriteQuorumSize=1", "bkcAckQuorumSize=1"];
  const names = await nameServer(processes, options("nameServer", []));
  const [broker] = (await brokers(
    processes,
    { nameServers: names.address, peerPorts: [ports.brokerPeer ?? (await freePort())] },
    options("broker", ["fileReservedTime=87600", "vipChannelEnabled=false", ...(more.broker ?? [])]),
  )) as [Server];
  return {
    ...{ processes, zkServers, namespace, metadata, nameServer: names, broker },
    bookie: await bookie(processes, zkServers, options("bookie", ["gcWaitTime=3600000"])),
    proxy: await writeProxy(
      processes,
      namespace,
      options("proxy", [...quorums, "logSegmentRetentionHours=0"]),
    ),
    format: () => formatStreamCluster(processes, zkServers),
    askBroker: askBroker.bind(undefined, [broker]),
  };
}

/** Sends a request to each broker in turn, until one leads. @throws Error when it is refused. */
export async function askBroker(
  brokers: readonly Server[],
  client: RemotingClient,
  code: number,
  fields: Record<string, string | number>,
  body = "",
): Promise<RemotingCommand> {
  const texts = Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, String(value)]));
  for (let tries = 0; ; tries++) {
    const { address } = brokers[tries % brokers.length];
    const answer = await client.send(address, code, texts, Buffer.from(body), 20_000);
    if (answer.code === 0) return answer;
    if (answer.code !== 14 || tries > 300)
      throw new Error(`request ${code}: ${answer.code} ${answer.remark}`);
    await pause(100);
  }
}
