import { freePorts } from "#harness/free-ports";
import { logGroup } from "#harness/servers/log-group";
import type { Processes } from "#harness/servers/processes";
import { addressList, bookie, brokerProxy, brokers, nameServer, writeProxy } from "#harness/servers/roles";
import { type Server, startAll } from "#harness/servers/server";
import { startStreamCluster } from "#harness/servers/stream-cluster";

export type Stack = "log" | "streams" | "brokers";
export const stacks: readonly { readonly name: Stack }[] = [
  { name: "log" },
  { name: "streams" },
  { name: "brokers" },
];

/** The load that depends on each role. */
export const serviceOfRole: { readonly [role in Server["role"]]: string } = {
  log: "log",
  metadata: "metadata",
  bookie: "streams",
  "write-proxy": "streams",
  broker: "brokers",
  "name-server": "brokers",
  "broker-proxy": "brokers",
};

/** Starts every kind of server of a stack, with one to spare of each, and points the commands at them. */
export async function startStack(
  processes: Processes,
  stack: Stack,
  logFlags: readonly string[] = ["--checkpoint-bytes", "8192"],
): Promise<void> {
  const { environment } = processes;
  const options = { isMonitored: true };
  if (stack === "log")
    environment["QUORUMLOG_PEERS"] = (await logGroup(processes, { flags: logFlags })).peers;
  else if (stack === "streams") {
    const { cluster, namespace } = await startStreamCluster(processes, 3, options);
    environment["QUORUMLOG_METADATA"] = cluster.zkServers;
    environment["QUORUMLOG_LEDGERS_ROOT"] = cluster.ledgersRoot;
    environment["QUORUMLOG_NAMESPACE"] = namespace;
    for (let n = 0; n < 3; n++) await bookie(processes, cluster.zkServers);
    for (let n = 0; n < 2; n++) await writeProxy(processes, namespace);
  } else {
    const nameServers = addressList(
      [await nameServer(processes, options), await nameServer(processes, options)],
      ";",
    );
    environment["NAMESRV_ADDR"] = nameServers;
    await brokers(processes, { nameServers, peerPorts: await freePorts(3) }, options);
    for (let n = 0; n < 2; n++) await brokerProxy(processes, nameServers, options);
  }
  await startAll(processes.servers.filter(({ isRunning }) => !isRunning));
}
