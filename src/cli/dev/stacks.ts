import * as fs from "node:fs";
import * as path from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { LogError } from "../../core/base/errors.ts";
import { findBinding } from "../../core/stream/binding.ts";
import { defaultLedgersRoot, defaultNamespacePath, zkTimeoutMs } from "../../prod/base/defaults.ts";
import { promisedTask } from "../../prod/base/promised.ts";
import type { Role } from "../../prod/base/roles.ts";
import { RemotingClient } from "../../prod/broker/remoting-client.ts";
import { plainAccess } from "../../prod/client/cluster-access.ts";
import { withMetadata } from "../../prod/ledger/cluster-tools.ts";
import { ensureFormatted, ensureNamespace } from "../../prod/stream/provision.ts";
import { confFile } from "../command/home.ts";
import { Admin } from "../mq/admin-client.ts";
import type { LocalService } from "./local-services.ts";
import type { DevPorts, StreamPorts } from "./ports.ts";

/** Starts services in parallel, and returns once all are serving. */
export type StartServices = (services: readonly LocalService[]) => Promise<void>;

const cluster = "RaftCluster";
const leaderMsMax = 60_000;
const pollMs = 100;

export const local = (port: number): string => `127.0.0.1:${port}`;
export const peerList = (ports: readonly number[]): string =>
  ports.map((port, n) => `n${n}-${local(port)}`).join(";");
export const namespaceAt = (metadataPort: number): string =>
  `distributedlog://${local(metadataPort)}${defaultNamespacePath}`;

function service(role: Role, port: number, args: readonly string[]): LocalService {
  return { role, address: local(port), name: `${role.replace("-", " ")} ${local(port)}`, args };
}

/** Writes a configuration file. @returns the arguments that select it. */
function config(directory: string, name: string, settings: { [key: string]: string | number }): string[] {
  const file = path.join(directory, `${name}.conf`);
  const lines = Object.entries(settings).map(
    ([key, value]) => `${key}=${String(value).replaceAll("\\", "\\\\")}\n`,
  );
  fs.writeFileSync(file, lines.join(""));
  return ["--config", file];
}

export async function startLog(
  start: StartServices,
  directory: string,
  nodes: DevPorts["log"],
): Promise<void> {
  const dLegerPeers = peerList(nodes.map(([port]) => port));
  await start(
    nodes.map(([port, httpPort], n) => {
      const storePathRootDir = path.join(directory, `log-n${n}`);
      const settings = { dLegerPeers, dLegerSelfId: `n${n}`, storePathRootDir, httpPort };
      return service("log", port, config(directory, `log-n${n}`, settings));
    }),
  );
}

/** Starts a metadata server, bookies and write proxies, and creates the namespace unless it exists. */
export async function startStreams(
  start: StartServices,
  directory: string,
  ports: StreamPorts,
): Promise<void> {
  const zkServers = local(ports.metadata);
  const dataDir = path.join(directory, "metadata");
  fs.mkdirSync(dataDir, { recursive: true });
  const metadataSettings = { dataDir, clientPort: ports.metadata, tickTime: 1_000 };
  await start([service("metadata", ports.metadata, config(directory, "zookeeper", metadataSettings))]);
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
  await start(
    ports.bookies.map((bookiePort, n) => {
      const name = `bookie-${n + 1}`;
      const settings = {
        zkServers,
        zkLedgersRootPath: defaultLedgersRoot,
        bookiePort,
        advertisedAddress: "127.0.0.1",
        journalDirectory: path.join(directory, name, "journal"),
        ledgerDirectories: path.join(directory, name, "ledgers"),
      };
      return service("bookie", bookiePort, config(directory, name, settings));
    }),
  );
  await start(
    ports.proxies.map(([port, httpPort], n) =>
      service("write-proxy", port, [
        ...["--config", confFile("write_proxy.conf"), "--namespace", namespaceAt(ports.metadata)],
        ...["--port", `${port}`, "--http-port", `${httpPort}`, "--shard", `${n + 1}`],
      ]),
    ),
  );
}

/** Starts a name server, a group of brokers and the gRPC proxy, and waits for the group's leader. */
export async function startBrokers(
  start: StartServices,
  directory: string,
  { nameServer, members, proxy }: DevPorts["brokers"],
): Promise<void> {
  const namesrvAddr = local(nameServer);
  await start([service("name-server", nameServer, ["--port", `${nameServer}`])]);
  const brokers = members.map(([listenPort], n) => {
    const settings = {
      brokerClusterName: cluster,
      brokerName: "RaftNode00",
      listenPort,
      // The ports may be consecutive.
      vipChannelEnabled: "false",
      namesrvAddr,
      storePathRootDir: path.join(directory, `broker-n${n}`),
      dLegerPeers: peerList(members.map(([, raftPort]) => raftPort)),
      dLegerSelfId: `n${n}`,
    };
    return service("broker", listenPort, config(directory, `broker-n${n}`, settings));
  });
  await start([
    ...brokers,
    service("broker-proxy", proxy, ["--name-server", namesrvAddr, "--port", `${proxy}`]),
  ]);
  const admin = new Admin(namesrvAddr, new RemotingClient());
  try {
    for (const deadline = performance.now() + leaderMsMax; ; await pause(pollMs)) {
      try {
        return void (await admin.leadersOf(cluster));
      } catch (error) {
        if (!(error instanceof LogError) || performance.now() > deadline) throw error;
      }
    }
  } finally {
    await admin.client.close();
  }
}
