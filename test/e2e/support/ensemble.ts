import { type ChildProcess, spawn } from "node:child_process";
import * as fs from "node:fs";
import * as net from "node:net";
import * as os from "node:os";
import * as path from "node:path";
import { freePorts } from "../../support/free-ports.ts";
import { projectRoot } from "../../support/sources.ts";
import { eventually } from "./cluster.ts";

/** The compiled command line. */
export const program: string = path.join(projectRoot, "dist/cli/dlog.js");

export interface ServerProcess {
  readonly id: number;
  readonly port: number;
  readonly config: string;
  readonly log: string;
  child: ChildProcess | undefined;
}

/** Metadata servers, one process each, started from ZooKeeper configuration files. */
export class Ensemble {
  readonly root: string;
  readonly servers: readonly ServerProcess[];

  private constructor(root: string, servers: readonly ServerProcess[]) {
    this.root = root;
    this.servers = servers;
  }

  static async create(size: 1 | 3, more: readonly string[] = []): Promise<Ensemble> {
    const root = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-ensemble-"));
    const ports = await freePorts(2 * size);
    const peers = ports.slice(size).map((port, at) => `server.${at + 1}=127.0.0.1:${port}:${port}`);
    const servers = ports.slice(0, size).map((port, at) => {
      const id = at + 1;
      const data = path.join(root, `data${id}`);
      fs.mkdirSync(data);
      fs.writeFileSync(path.join(data, "myid"), `${id}\n`);
      const config = path.join(root, `zoo${id}.cfg`);
      const lines = [`dataDir=${data}`, `clientPort=${port}`, "4lw.commands.whitelist=*", ...more];
      fs.writeFileSync(config, [...lines, ...(size === 1 ? [] : peers), ""].join("\n"));
      return { id, port, config, log: path.join(root, `${id}.log`), child: undefined };
    });
    return new Ensemble(root, servers);
  }

  /** The connection string for clients. */
  get hosts(): string {
    return this.servers.map(({ port }) => `127.0.0.1:${port}`).join(",");
  }

  async start(server: ServerProcess): Promise<void> {
    const log = fs.openSync(server.log, "a");
    const from = fs.fstatSync(log).size;
    server.child = spawn(process.execPath, [program, "zookeeper", server.config], {
      stdio: ["ignore", log, log],
    });
    fs.closeSync(log);
    await eventually(
      `server ${server.id} serves`,
      async () => {
        const output = fs.readFileSync(server.log, "utf8").slice(from);
        if (server.child?.exitCode !== null) throw new Error(`server ${server.id} ended: ${output}`);
        return output.includes("serving ZooKeeper clients") || undefined;
      },
      30_000,
    );
  }

  async startAll(): Promise<void> {
    await Promise.all(this.servers.map((server) => this.start(server)));
  }

  /** @returns its exit code, or null if the signal terminated it. */
  async kill(server: ServerProcess, signal: NodeJS.Signals): Promise<number | null> {
    const { child } = server;
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return null;
    const ended = new Promise<number | null>((resolve) => child.once("exit", resolve));
    child.kill(signal);
    return await ended;
  }

  /** The server that `srvr` reports as the leader. */
  leader(): Promise<ServerProcess> {
    return eventually("a server leads", async () => {
      for (const server of this.servers)
        if (/Mode: (leader|standalone)/.test(await word(server.port, "srvr"))) return server;
      return undefined;
    });
  }

  async dispose(): Promise<void> {
    await Promise.all(this.servers.map((server) => this.kill(server, "SIGKILL")));
    fs.rmSync(this.root, { recursive: true, force: true });
  }
}

/** A server's response to a four-letter word; empty if there is none. */
export function word(port: number, text: string): Promise<string> {
  return new Promise((resolve) => {
    let answer = "";
    const socket = net.connect(port, "127.0.0.1", () => socket.write(text));
    socket.on("data", (bytes) => {
      answer += bytes.toString();
    });
    socket.on("error", () => undefined);
    socket.on("close", () => resolve(answer));
  });
}
