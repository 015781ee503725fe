import * as fs from "node:fs";
import * as net from "node:net";
import * as path from "node:path";
import { fileURLToPath } from "node:url";
import { freePorts } from "../support/free-ports.ts";
import { classPathOf, missingJava } from "../support/java.ts";
import { Children, retry } from "../support/processes.ts";

const program = fileURLToPath(new URL("../../cli/dlog.js", import.meta.url));

/** A ZooKeeper-compatible server that reads a ZooKeeper configuration file. */
export interface MetadataSystem {
  readonly name: string;
  readonly program: string;
  /** Arguments that precede the configuration file. */
  args(): Promise<readonly string[]>;
  /** Why it cannot run here; undefined when it can. */
  missing(): string | undefined;
}

export const quorumlog: MetadataSystem = {
  name: "quorumlog",
  program: process.execPath,
  args: async () => [program, "zookeeper"],
  missing: () => undefined,
};

export const apacheZookeeper: MetadataSystem = {
  name: "Apache ZooKeeper",
  program: "java",
  // The heap size that ZooKeeper's start script sets.
  args: async () => [
    "-Xmx1000m",
    "-cp",
    await classPathOf("bench/peers/zookeeper"),
    "org.apache.zookeeper.server.quorum.QuorumPeerMain",
  ],
  missing: missingJava,
};

export interface RunningSystem {
  readonly name: string;
  /** The leader's client port. */
  readonly port: number;
  /** Its processes, the leader first. */
  readonly pids: readonly number[];
  stop(): Promise<void>;
}

export async function startSystem(
  { name, program: file, args }: MetadataSystem,
  directory: string,
  servers: number,
): Promise<RunningSystem> {
  const children = new Children();
  const ports = await freePorts(3 * servers);
  const clientPorts = ports.slice(0, servers);
  const peers = clientPorts.map((_, at) => {
    const [peer, election] = ports.slice(servers + 2 * at);
    return `server.${at + 1}=127.0.0.1:${peer}:${election}`;
  });
  for (const [at, port] of clientPorts.entries()) {
    const data = path.join(directory, `${at + 1}`);
    fs.mkdirSync(data, { recursive: true });
    fs.writeFileSync(path.join(data, "myid"), `${at + 1}\n`);
    const config = `${data}.cfg`;
    const own = [`dataDir=${data}`, `clientPort=${port}`, "clientPortAddress=127.0.0.1"];
    const times = ["tickTime=2000", "initLimit=10", "syncLimit=5"];
    // The default: a write is on the disk before it is acknowledged.
    const rest = ["forceSync=yes", "admin.enableServer=false", "4lw.commands.whitelist=srvr"];
    fs.writeFileSync(config, [...own, ...times, ...rest, ...(servers > 1 ? peers : []), ""].join("\n"));
    children.start(file, [...(await args()), config], "ignore");
  }
  const stop = (): Promise<void> => children.stop();
  try {
    const leader = await retry(name, () => leaderOf(clientPorts), 60_000);
    const { pids } = children;
    const followers = pids.filter((_, at) => at !== leader);
    return { name, port: clientPorts[leader] ?? 0, pids: [pids[leader] ?? 0, ...followers], stop };
  } catch (error) {
    await stop();
    throw error;
  }
}

async function leaderOf(ports: readonly number[]): Promise<number> {
  for (const [at, port] of ports.entries())
    if (/^Mode: (leader|standalone)$/m.test(await summaryOf(port))) return at;
  throw new Error("no server reports that it is the leader");
}

/** The server's response to `srvr`, or an empty string if it does not respond. */
function summaryOf(port: number): Promise<string> {
  return new Promise((resolve) => {
    let answer = "";
    const socket = net.connect(port, "127.0.0.1", () => socket.write("srvr"));
    // A server that is still starting may accept a connection and never respond.
    socket.setTimeout(2_000, () => socket.destroy());
    socket.on("data", (bytes) => {
      answer += bytes.toString();
    });
    socket.on("error", () => undefined);
    socket.on("close", () => resolve(answer));
  });
}
