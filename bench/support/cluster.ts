import type { ChildProcess } from "node:child_process";
import * as fs from "node:fs";
import * as http from "node:http";
import * as path from "node:path";
import { text as readText } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { checkedPeers } from "#prod/base/peer-list";
import { makeCredentials } from "#prod/tls/credentials";
import { freePorts } from "./free-ports.ts";
import { Abandoned, retry, spawnOwned, stopOwned } from "./processes.ts";

/** The CLI entry point of this build. */
export const program: string = fileURLToPath(new URL("../../cli/quorumlog.js", import.meta.url));

export interface ClusterOptions {
  /** The parent of the nodes' data directories and log files. */
  readonly directory: string;
  /** Flags of `quorumlog start`, the same for every node. */
  readonly flags?: readonly string[];
  /** The CLI entry point that the nodes run initially. Defaults to this build's. */
  readonly program?: string;
  readonly logLevel?: string;
  /** Use TLS for nodes and clients, with generated certificates. */
  readonly secured?: boolean;
}

const clientName = "bench";

/** Generates certificates for the nodes and the client. @returns a function from a name to its files. */
function certificatesFor(peers: string, directory: string): (name: string) => TlsFiles {
  const clients = [{ name: clientName, role: "admin" }] as const;
  makeCredentials({ directory, peers: checkedPeers(peers), clients, hosts: [], days: 1, renew: false });
  const file = (name: string): string => path.join(directory, `${name}.pem`);
  return (name) => ({ ca: file("ca"), cert: file(name), key: file(`${name}-key`) });
}

interface TlsFiles {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

/** One scrape of /metrics, keyed both by name and by name with labels. */
export type Metrics = ReadonlyMap<string, number>;

interface NodeParts {
  readonly id: string;
  readonly logFile: string;
  readonly httpPort: number;
  readonly args: readonly string[];
  readonly program: string;
  readonly flags: readonly string[];
}

/** One node of a local cluster, whose process may or may not be running. */
export class ClusterNode {
  readonly id: string;
  readonly logFile: string;
  readonly httpPort: number;
  private readonly args: readonly string[];
  /** The program and the extra flags for the next start. */
  program: string;
  flags: readonly string[];
  child: ChildProcess | undefined;
  private ended = false;

  constructor({ id, logFile, httpPort, args, program, flags }: NodeParts) {
    this.id = id;
    this.logFile = logFile;
    this.httpPort = httpPort;
    this.args = args;
    this.program = program;
    this.flags = flags;
  }

  /** Its directory. */
  get data(): string {
    return this.logFile.slice(0, -".log".length);
  }

  get pid(): number {
    const pid = this.child?.pid;
    if (pid === undefined) throw new Error(`node ${this.id} is not running`);
    return pid;
  }

  /** @throws Abandoned when its cluster was stopped. */
  start(): void {
    if (this.ended) throw new Abandoned(`node ${this.id} was ended with its cluster`);
    const log = fs.openSync(this.logFile, "a");
    const args = [this.program, "start", ...this.args, ...this.flags];
    this.child = spawnOwned(process.execPath, args, ["ignore", log, log]);
    fs.closeSync(log);
  }

  signal(signal: NodeJS.Signals): void {
    this.child?.kill(signal);
  }

  async kill(): Promise<void> {
    if (this.child !== undefined) await stopOwned(this.child);
    this.child = undefined;
  }

  /** Stops the node gracefully with SIGTERM. @returns the exit code, or null after a signal. */
  async stop(): Promise<number | null> {
    this.child?.kill("SIGTERM");
    return this.waitForExit();
  }

  /** Waits for the process to exit. @returns the exit code, or null after a signal. */
  async waitForExit(): Promise<number | null> {
    const { child } = this;
    if (child === undefined) return 0;
    const isRunning = child.exitCode === null && child.signalCode === null;
    if (isRunning) await new Promise((resolve) => child.once("exit", resolve));
    this.child = undefined;
    return child.exitCode;
  }

  /** Kills the node and prevents restarts. */
  end(): Promise<void> {
    this.ended = true;
    return this.kill();
  }

  /** @throws when the node does not answer in time; Abandoned when its cluster was stopped. */
  async metrics(timeoutMs = 2_000): Promise<Metrics> {
    if (this.ended) throw new Abandoned(`node ${this.id} was ended with its cluster`);
    const signal = AbortSignal.timeout(timeoutMs);
    // The first use of fetch compiles WebAssembly in the background, which would disturb a cold measurement.
    const response = await new Promise<http.IncomingMessage>((resolve, reject) =>
      http
        .get(`http://127.0.0.1:${this.httpPort}/metrics`, { signal, agent: false }, resolve)
        .on("error", reject),
    );
    const text = await readText(response);
    const values = new Map<string, number>();
    for (const line of text.split("\n")) {
      const found = /^([a-z_]+)(\{.*\})? (\S+)$/.exec(line);
      if (found === null) continue;
      values.set(found[1] ?? "", Number(found[3]));
      if (found[2] !== undefined) values.set(`${found[1]}${found[2]}`, Number(found[3]));
    }
    return values;
  }

  /** Whether this node reports that it is the leader. */
  async isLeader(): Promise<boolean> {
    try {
      return (await this.metrics()).has('quorumlog_role{group="default",role="leader"}');
    } catch (error) {
      if (error instanceof Abandoned) throw error;
      return false;
    }
  }

  /** The node's log output from a byte offset. */
  logFrom(offset: number): string {
    return fs.readFileSync(this.logFile).subarray(offset).toString("utf8");
  }
}

/** Creates a node for this cluster. */
type MakeNode = (id: string, httpPort: number, peers: string) => ClusterNode;

/** A cluster of local quorumlog processes, initially three. None outlives this process. */
export class LogCluster {
  readonly nodes: ClusterNode[];
  readonly peers: string;
  /** The TLS files for a client, or undefined without TLS. */
  readonly clientTls: TlsFiles | undefined;
  private readonly make: MakeNode;
  private stopped = false;

  private constructor(nodes: ClusterNode[], make: MakeNode, peers: string, clientTls: TlsFiles | undefined) {
    this.nodes = nodes;
    this.make = make;
    this.peers = peers;
    this.clientTls = clientTls;
  }

  static async start({
    directory,
    flags = [],
    program: first = program,
    logLevel = "error",
    secured = false,
  }: ClusterOptions): Promise<LogCluster> {
    const ids = ["n0", "n1", "n2"];
    const ports = await freePorts(2 * ids.length);
    const peers = ids.map((id, at) => `${id}-127.0.0.1:${ports[at]}`).join(";");
    const filesOf = secured ? certificatesFor(peers, path.join(directory, "certs")) : undefined;
    const make: MakeNode = (id, httpPort, known) => {
      const tls = Object.entries(filesOf?.(id) ?? {}).flatMap(([name, file]) => [`--tls-${name}`, file]);
      const root = path.join(directory, id);
      const own = ["--self-id", id, "--data", root, "--http-port", String(httpPort), "--peers", known];
      const args = [...own, "--log-level", logLevel, ...tls];
      return new ClusterNode({ id, logFile: `${root}.log`, httpPort, args, program: first, flags });
    };
    const nodes = ids.map((id, at) => make(id, ports[ids.length + at] ?? 0, peers));
    for (const node of nodes) node.start();
    return new LogCluster(nodes, make, peers, filesOf?.(`client-${clientName}`));
  }

  /** Starts another node, without TLS, that waits to be added to the group. @returns it, and its address. */
  async join(id: string): Promise<{ readonly node: ClusterNode; readonly address: string }> {
    const [port = 0, httpPort = 0] = await freePorts(2);
    const address = `127.0.0.1:${port}`;
    const node = this.make(id, httpPort, `${id}-${address}`);
    node.flags = [...node.flags, "--join"];
    node.start();
    this.nodes.push(node);
    return { node, address };
  }

  node(id: string): ClusterNode {
    const node = this.nodes.find((one) => one.id === id);
    if (node === undefined) throw new Error(`no node ${id}`);
    return node;
  }

  leader(): Promise<ClusterNode> {
    return retry("a leader", async () => {
      if (this.stopped) throw new Abandoned("the cluster was stopped");
      for (const node of this.nodes) {
        if (node.child !== undefined && (await node.isLeader())) return node;
      }
      throw new Error("no node reports that it is the leader");
    });
  }

  async stop(): Promise<void> {
    this.stopped = true;
    await Promise.all(this.nodes.map((node) => node.end()));
  }
}
