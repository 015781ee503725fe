import * as path from "node:path";
import { writeConfig } from "#harness/config-file";
import { freePorts } from "#harness/free-ports";
import { isListening } from "#harness/processes";
import type { Running } from "../compare/system.ts";
import { JavaProcesses } from "./java-processes.ts";

const jvmOptions = [
  "-Dio.netty.tryReflectionSetAccessible=true",
  "-Dorg.slf4j.simpleLogger.defaultLogLevel=error",
  "-Dzookeeper.admin.enableServer=false",
];
const memory = (size: string): string[] => [`-Xmx${size}`, `-XX:MaxDirectMemorySize=${size}`];

/** An Apache ZooKeeper server and three Apache BookKeeper bookies on loopback. The bookies sync their journals. */
export class ApacheBookKeeper {
  /** The address of the ZooKeeper server. */
  readonly servers: string;
  readonly metadataUri: string;
  private readonly java: JavaProcesses;

  private constructor(java: JavaProcesses, port: number) {
    this.java = java;
    this.servers = `127.0.0.1:${port}`;
    this.metadataUri = `zk+hierarchical://${this.servers}/ledgers`;
  }

  static async start(directory: string): Promise<ApacheBookKeeper> {
    const java = await JavaProcesses.open("bench/peers/bookkeeper", directory, jvmOptions);
    const [port = 0, ...bookiePorts] = await freePorts(4);
    const cluster = new ApacheBookKeeper(java, port);
    try {
      await cluster.startZooKeeper(directory, port);
      await cluster.startBookies(directory, bookiePorts);
    } catch (error) {
      await java.stop();
      throw error;
    }
    return cluster;
  }

  private async startZooKeeper(directory: string, port: number): Promise<void> {
    const config = writeConfig(path.join(directory, "zoo.cfg"), {
      tickTime: 500,
      dataDir: path.join(directory, "zookeeper"),
      clientPort: port,
      clientPortAddress: "127.0.0.1",
      maxClientCnxns: 0,
    });
    this.java.startServer("zookeeper", [
      ...memory("512m"),
      "org.apache.zookeeper.server.ZooKeeperServerMain",
      config,
    ]);
    await this.java.waitFor("ZooKeeper", () => isListening(port));
  }

  private async startBookies(directory: string, ports: readonly number[]): Promise<void> {
    const configs = ports.map((port) =>
      writeConfig(path.join(directory, `${port}.conf`), {
        bookiePort: port,
        advertisedAddress: "127.0.0.1",
        allowLoopback: true,
        listeningInterface: "lo",
        journalDirectories: path.join(directory, `${port}/journal`),
        ledgerDirectories: path.join(directory, `${port}/ledgers`),
        metadataServiceUri: this.metadataUri,
        // The storage that Apache's conf/bk_server.conf selects. Without that file, an older one is the default.
        ledgerStorageClass: "org.apache.bookkeeper.bookie.storage.ldb.DbLedgerStorage",
        // By default a lone entry waits 2 ms for others to share its sync.
        journalFlushWhenQueueEmpty: true,
        // Adds skip a thread pool, as in Apache Pulsar's configuration.
        numAddWorkerThreads: 0,
        diskUsageThreshold: 0.99,
        diskUsageWarnThreshold: 0.98,
      }),
    );
    const shell = "org.apache.bookkeeper.bookie.BookieShell";
    await this.java.run([...memory("256m"), shell, "-conf", configs[0] ?? "", "initnewcluster"]);
    for (const [at, config] of configs.entries())
      this.java.startServer(`bookie-${at}`, [
        ...memory("1g"),
        "org.apache.bookkeeper.server.Main",
        "-c",
        config,
      ]);
    for (const port of ports) await this.java.waitFor(`the bookie on port ${port}`, () => isListening(port));
  }

  /** Starts a load generator of bench/peers/bookkeeper. Stopping it also stops the servers. */
  startClient(args: readonly string[]): Promise<Required<Omit<Running, "readyMs">>> {
    return this.java.startClient("bookkeeper-server", [...memory("1g"), ...args]);
  }

  stop(): Promise<void> {
    return this.java.stop();
  }
}
