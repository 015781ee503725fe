import * as fs from "node:fs";
import * as net from "node:net";
import * as path from "node:path";
import { freePorts } from "../support/free-ports.ts";
import { classPathOf, missingJava } from "../support/java.ts";
import { Children, retry } from "../support/processes.ts";
import { cacheDirectory, compiledProgram, projectRoot } from "../support/project.ts";

const program = compiledProgram("dlog");

const startMsMax = 180_000;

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

/** The release that benchmarks compare with. */
export const apacheVersion = "3.9.7";

/** The class path of a release of Apache ZooKeeper. Maven downloads it on first use. */
export function apacheClassPath(version: string): Promise<string> {
  const pom = fs.readFileSync(path.join(projectRoot, "bench/peers/zookeeper/pom.xml"), "utf8");
  const directory = path.join(cacheDirectory, "java", `zookeeper-${version}`);
  fs.mkdirSync(directory, { recursive: true });
  const release = /(?<=<artifactId>zookeeper<\/artifactId>\s*<version>)3[\d.]+/;
  fs.writeFileSync(path.join(directory, "pom.xml"), pom.replace(release, version));
  return classPathOf(directory);
}

/** A release of Apache ZooKeeper, with options for its JVM. */
export function apacheRelease(version: string, jvm: readonly string[]): MetadataSystem {
  const main = "org.apache.zookeeper.server.quorum.QuorumPeerMain";
  const logging = `-Dlogback.configurationFile=${path.join(projectRoot, "bench/peers/zookeeper/logback.xml")}`;
  const args = async (): Promise<string[]> => [...jvm, logging, "-cp", await apacheClassPath(version), main];
  return { name: `Apache ZooKeeper ${version}`, program: "java", args, missing: missingJava };
}

export interface RunningSystem {
  readonly name: string;
  /** The release of ZooKeeper that the leader reports. */
  readonly version: string;
  /** The leader's client port. */
  readonly port: number;
  /** The client ports of all servers. */
  readonly ports: readonly number[];
  /** The leader's data directory. */
  readonly dataDir: string;
  /** Its processes, the leader first. */
  readonly pids: readonly number[];
  stop(): Promise<void>;
}

/**
 * Server N has its data in `directory/N`, which may exist.
 * @param more further lines of each configuration file.
 */
export async function startSystem(
  { name, program: file, args }: MetadataSystem,
  directory: string,
  servers: number,
  more: readonly string[] = [],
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
    fs.writeFileSync(
      config,
      [...own, ...times, ...rest, ...more, ...(servers > 1 ? peers : []), ""].join("\n"),
    );
    children.start(file, [...(await args()), config], "ignore");
  }
  const stop = (): Promise<void> => children.stop();
  try {
    const { leader, version } = await retry(name, () => leaderOf(clientPorts), startMsMax);
    const { pids } = children;
    const followers = pids.filter((_, at) => at !== leader);
    const dataDir = path.join(directory, `${leader + 1}`);
    return {
      name,
      version,
      dataDir,
      ports: clientPorts,
      port: clientPorts[leader] ?? 0,
      pids: [pids[leader] ?? 0, ...followers],
      stop,
    };
  } catch (error) {
    await stop();
    throw error;
  }
}

async function leaderOf(ports: readonly number[]): Promise<{ leader: number; version: string }> {
  for (const [leader, port] of ports.entries()) {
    const summary = await summaryOf(port);
    const version = /^Zookeeper version: ([\d.]+)/.exec(summary)?.[1] ?? "unknown";
    if (/^Mode: (leader|standalone)$/m.test(summary)) return { leader, version };
  }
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
