import { type ChildProcess, spawn } from "node:child_process";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import type { LogClientOptions } from "#prod/client/client-options";
import { LogClient } from "#prod/client/log-client";
import { freePorts } from "../../support/free-ports.ts";
import { projectRoot } from "../../support/sources.ts";

/** The compiled command line: what users run. */
export const program: string = path.join(projectRoot, "dist/cli/quorumlog.js");

export const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

/** Polls until `look` returns a value. */
export async function eventually<T>(
  what: string,
  look: () => Promise<T | undefined>,
  msMax = 10_000,
): Promise<T> {
  const until = performance.now() + msMax;
  for (;;) {
    const seen = await look();
    if (seen !== undefined) return seen;
    if (performance.now() > until) throw new Error(`not within ${msMax} ms: ${what}`);
    await sleep(25);
  }
}

export interface NodeProcess {
  readonly id: string;
  readonly port: number;
  readonly httpPort: number;
  readonly data: string;
  readonly log: string;
  child: ChildProcess | undefined;
}

export interface Exit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

/** Real nodes, one process each, with their own ports and directory. */
export class Cluster {
  readonly root: string;
  readonly nodes: readonly NodeProcess[];
  readonly peers: string;
  readonly flags: readonly string[];
  private readonly clients: LogClient[] = [];
  /** Nodes that joined later. */
  private readonly joined: NodeProcess[] = [];

  private constructor(root: string, nodes: readonly NodeProcess[], flags: readonly string[]) {
    this.root = root;
    this.nodes = nodes;
    this.flags = flags;
    this.peers = nodes.map(({ id, port }) => `${id}-127.0.0.1:${port}`).join(";");
  }

  /** @param flags given to every node. */
  static async create(size: number, flags: readonly string[] = []): Promise<Cluster> {
    const root = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-e2e-"));
    const ports = await freePorts(size * 2);
    const nodes = Array.from({ length: size }, (_, at) => ({
      id: `n${at}`,
      port: ports[at] as number,
      httpPort: ports[size + at] as number,
      data: path.join(root, `n${at}`),
      log: path.join(root, `n${at}.log`),
      child: undefined,
    }));
    return new Cluster(root, nodes, flags);
  }

  node(id: string): NodeProcess {
    const found = this.nodes.find((node) => node.id === id);
    if (found === undefined) throw new Error(`no node ${id}`);
    return found;
  }

  /** The arguments that start a node of this cluster. */
  command(node: NodeProcess, more: readonly string[] = []): string[] {
    const own = [
      "--self-id",
      node.id,
      "--peers",
      this.peers,
      "--data",
      node.data,
      "--http-port",
      String(node.httpPort),
      // Preallocating the other half of a segment would take a fifth of the startup CPU time.
      "--segment-bytes",
      "33554432",
    ];
    return [program, "start", ...own, ...this.flags, ...more];
  }

  /** Rejects with the node's output if it exits instead of starting. */
  async start(
    node: NodeProcess,
    wrapper: readonly string[] = [],
    more: readonly string[] = [],
  ): Promise<void> {
    const log = fs.openSync(node.log, "a");
    const [file = "", ...args] = [...wrapper, process.execPath, ...this.command(node, more)];
    const child = spawn(file, args, { stdio: ["ignore", log, log, "ipc"] });
    fs.closeSync(log);
    node.child = child;
    await new Promise<void>((resolve, reject) => {
      child.on("message", (message: { readonly type?: string }) => {
        if (message.type === "started") resolve();
      });
      child.once("exit", (code, signal) => {
        const output = fs.readFileSync(node.log, "utf8").slice(-2_000);
        reject(new Error(`${node.id} ended with ${code ?? signal}:\n${output}`));
      });
    });
  }

  /** Starts another node that waits to be added to the group. It knows its own address only. */
  async join(id: string, flags: readonly string[] = []): Promise<NodeProcess & { readonly address: string }> {
    const [port = 0, httpPort = 0] = await freePorts(2);
    const data = path.join(this.root, id);
    const address = `127.0.0.1:${port}`;
    const node = { id, port, httpPort, data, log: `${data}.log`, child: undefined, address };
    this.joined.push(node);
    await this.start(node, [], ["--join", "--peers", `${id}-${address}`, ...flags]);
    return node;
  }

  async startAll(): Promise<void> {
    await Promise.all(this.nodes.map((node) => this.start(node)));
  }

  /** Resolves once the process has exited. */
  async kill(node: NodeProcess, signal: NodeJS.Signals): Promise<Exit> {
    const { child } = node;
    if (child === undefined || child.exitCode !== null || child.signalCode !== null)
      return { code: null, signal: null };
    const gone = new Promise<Exit>((resolve) =>
      child.once("exit", (code, by) => resolve({ code, signal: by })),
    );
    child.kill(signal);
    const exit = await gone;
    node.child = undefined;
    return exit;
  }

  client(options: Pick<LogClientOptions, "sessions" | "timeoutMs" | "tls"> = {}): LogClient {
    const client = new LogClient({ peers: this.peers, ...options });
    this.clients.push(client);
    return client;
  }

  /** The node that leads, once the running ones agree on one. */
  async leader(client: LogClient): Promise<NodeProcess> {
    return eventually("a leader that the running nodes agree on", async () => {
      const seen = await this.statuses(client);
      const [first] = seen;
      if (first === undefined || first.leader === "" || seen.some((status) => status.leader !== first.leader))
        return undefined;
      return this.node(first.leader).child === undefined ? undefined : this.node(first.leader);
    });
  }

  async statuses(client: LogClient): Promise<Awaited<ReturnType<LogClient["status"]>>[]> {
    const running = this.nodes.filter((node) => node.child !== undefined);
    const seen = await Promise.all(
      running.map(({ id }) => client.status(id, { timeoutMs: 1_000 }).catch(() => undefined)),
    );
    return seen.filter((status) => status !== undefined);
  }

  /** The chain checksum that all nodes agree on once they have caught up. */
  async convergedCrc(client: LogClient): Promise<number> {
    return eventually("one log on every node", async () => {
      const seen = await this.statuses(client);
      const [first] = seen;
      if (first === undefined || seen.length < this.nodes.length) return undefined;
      const same = seen.every(
        ({ lastIndex, commitIndex, chainCrc }) =>
          lastIndex === first.lastIndex && commitIndex === lastIndex && chainCrc === first.chainCrc,
      );
      return same ? first.chainCrc : undefined;
    });
  }

  async dispose(): Promise<void> {
    await Promise.all(this.clients.map((client) => client.close()));
    await Promise.all([...this.nodes, ...this.joined].map((node) => this.kill(node, "SIGKILL")));
    fs.rmSync(this.root, { recursive: true, force: true });
  }
}
