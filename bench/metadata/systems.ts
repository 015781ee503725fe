import * as fs from "node:fs";
import * as path from "node:path";
import { classPathOf, everyJvm, missingJava } from "#harness/java";
import { cacheDirectory, compiledProgram, projectRoot } from "#harness/project";
import { Processes } from "#harness/servers/processes";
import { metadataServers } from "#harness/servers/roles";
import { leaderFirst } from "#harness/servers/server";
import { metadataLeader, word } from "#harness/servers/stream-cluster";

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
  const args = async (): Promise<string[]> => [
    ...everyJvm,
    ...jvm,
    logging,
    "-cp",
    await apacheClassPath(version),
    main,
  ];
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
  const processes = new Processes(directory);
  const settings = [
    ...["clientPortAddress=127.0.0.1", "tickTime=2000", "initLimit=10", "syncLimit=5"],
    // The default: a write is on the disk before it is acknowledged.
    ...["forceSync=yes", "admin.enableServer=false", "4lw.commands.whitelist=srvr", ...more],
  ];
  const members = await metadataServers(processes, servers, { settings });
  for (const member of members) member.execute([file, ...(await args()), member.config]);
  try {
    const leader = await metadataLeader(members, startMsMax);
    return {
      name,
      version: /^Zookeeper version: ([\d.]+)/.exec(await word(leader.port, "srvr"))?.[1] ?? "unknown",
      dataDir: leader.data,
      ports: members.map(({ port }) => port),
      port: leader.port,
      pids: leaderFirst(members, leader),
      stop: () => processes.stop(),
    };
  } catch (error) {
    await processes.stop();
    throw error;
  }
}
