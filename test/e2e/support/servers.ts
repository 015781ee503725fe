import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import * as path from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import type { RemotingCommand } from "#core/broker/protocol/remoting";
import type { RemotingClient } from "#prod/broker/remoting-client";

export const portNames = [
  "metadata",
  "bookie",
  "proxy",
  "broker",
  "brokerPeer",
  "nameServer",
  "program",
  "programHttp",
] as const;
export type Ports = Readonly<Record<(typeof portNames)[number], number>>;

/** The servers of one built checkout on the directories below `root`. Nothing expires, so the fixtures do not age. */
export class Servers {
  readonly zkServers: string;
  readonly namespace: string;
  private readonly ports: Ports;
  private readonly checkout: string;
  private readonly root: string;
  private readonly running = new Map<string, ChildProcess>();

  constructor(checkout: string, root: string, ports: Ports) {
    this.ports = ports;
    this.zkServers = `127.0.0.1:${ports.metadata}`;
    this.namespace = `distributedlog://${this.zkServers}/streams`;
    this.checkout = checkout;
    this.root = root;
  }

  /** Writes a configuration file. @returns its path. */
  conf(name: string, lines: readonly string[]): string {
    const file = path.join(this.root, `${name}.conf`);
    fs.writeFileSync(file, `${lines.join("\n")}\n`);
    return file;
  }

  metadata(settings: readonly string[] = []): Promise<void> {
    const lines = [`dataDir=${this.root}/metadata`, `clientPort=${this.ports.metadata}`, "tickTime=1000"];
    return this.start("metadata", "dlog", ["zookeeper", this.conf("metadata", [...lines, ...settings])]);
  }

  bookieConf(collectIntervalMs = 3_600_000): string {
    return this.conf("bookie", [
      ...[`zkServers=${this.zkServers}`, `bookiePort=${this.ports.bookie}`, "advertisedAddress=127.0.0.1"],
      ...[`journalDirectory=${this.root}/bookie/journal`, `ledgerDirectories=${this.root}/bookie/ledgers`],
      `gcWaitTime=${collectIntervalMs}`,
    ]);
  }

  /** Formats the cluster's metadata and binds the namespace. The metadata server must be running. */
  format(): void {
    const dlog = (...args: string[]) =>
      execFileSync(process.execPath, [path.join(this.checkout, "dist/cli/dlog.js"), ...args]);
    dlog("bkshell", "-conf", this.bookieConf(), "metaformat", "-n", "-f");
    dlog("admin", "bind", "-c", "-f", "-l", "/ledgers", "-s", this.zkServers, this.namespace);
  }

  bookie(collectIntervalMs?: number): Promise<void> {
    return this.start("bookie", "dlog", ["bookie", "--conf", this.bookieConf(collectIntervalMs)]);
  }

  proxy(): Promise<void> {
    const quorums = ["bkcEnsembleSize=1", "bkcWriteQuorumSize=1", "bkcAckQuorumSize=1"];
    return this.start("proxy", "dlog", ["writeproxy"], {
      WP_CONF_FILE: this.conf("proxy", [...quorums, "logSegmentRetentionHours=0"]),
      WP_NAMESPACE: this.namespace,
      WP_SERVICE_PORT: String(this.ports.proxy),
      WP_STATS_PORT: "0",
    });
  }

  async broker(settings: readonly string[] = [], environment = {}): Promise<void> {
    const file = this.conf("broker", [
      ...settings,
      ...[
        `storePathRootDir=${this.root}/broker`,
        `listenPort=${this.ports.broker}`,
        "fileReservedTime=87600",
        "vipChannelEnabled=false",
      ],
      ...[
        `namesrvAddr=127.0.0.1:${this.ports.nameServer}`,
        `dLegerPeers=n0-127.0.0.1:${this.ports.brokerPeer}`,
      ],
    ]);
    await this.start("name server", "mq", ["mqnamesrv", "-p", String(this.ports.nameServer)]);
    await this.start("broker", "mq", ["mqbroker", "-c", file], environment);
  }

  /** For `loadConfig`. */
  programFlags(): Record<string, string> {
    return {
      dLegerSelfId: "n0",
      dLegerPeers: `n0-127.0.0.1:${this.ports.program}`,
      storePathRootDir: `${this.root}/program`,
      httpPort: String(this.ports.programHttp),
      segmentBytes: "262144",
      reserveBytes: "131072",
      uncommittedBytesMax: "65536",
    };
  }

  /** Resolves once the server reports that it has started. */
  private start(name: string, program: string, args: readonly string[], environment = {}): Promise<void> {
    const child = spawn(process.execPath, [path.join(this.checkout, `dist/cli/${program}.js`), ...args], {
      stdio: ["ignore", "pipe", "pipe", "ipc"],
      env: { ...process.env, ...environment },
    });
    this.running.set(name, child);
    let output = "";
    for (const stream of [child.stdout, child.stderr])
      stream?.on("data", (text) => {
        output += text;
      });
    return new Promise((resolve, reject) => {
      child.on("message", ({ type }: { type: string }) => type === "started" && resolve());
      child.once("close", (code) => reject(new Error(`${name} exited with code ${code}:\n${output}`)));
    });
  }

  async stop(name: string, signal: NodeJS.Signals): Promise<void> {
    const child = this.running.get(name);
    if (child?.exitCode === null && child.signalCode === null && child.kill(signal))
      await once(child, "exit");
  }

  /** Sends a signal without waiting for the server to exit. */
  signal(name: string, signal: NodeJS.Signals): void {
    this.running.get(name)?.kill(signal);
  }

  async killAll(): Promise<void> {
    await Promise.all([...this.running.keys()].map((name) => this.stop(name, "SIGKILL")));
  }

  /** Sends a request to the broker, and repeats it until the broker leads. @throws Error when it is refused. */
  async askBroker(
    client: RemotingClient,
    code: number,
    fields: Record<string, string | number>,
    body = "",
  ): Promise<RemotingCommand> {
    const texts = Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, String(value)]));
    for (let tries = 0; ; tries++) {
      const answer = await client.send(
        `127.0.0.1:${this.ports.broker}`,
        code,
        texts,
        Buffer.from(body),
        20_000,
      );
      if (answer.code === 0) return answer;
      if (answer.code !== 14 || tries > 300)
        throw new Error(`request ${code}: ${answer.code} ${answer.remark}`);
      await pause(100);
    }
  }
}
