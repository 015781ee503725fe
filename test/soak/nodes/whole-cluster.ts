import { type ChildProcess, execFile } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import * as path from "node:path";
import { writeConfig } from "#bench/support/config-file";
import { freePorts } from "#bench/support/free-ports";
import { Abandoned, spawnOwned, stopOwned } from "#bench/support/processes";
import { compiledProgram } from "#bench/support/project";
import type { Role } from "#prod/base/roles";

export type Stack = "log" | "streams" | "brokers";

export interface Process {
  readonly role: Role;
  /** As `quorumlog status` names it. */
  readonly name: string;
  readonly address: string;
  readonly httpPort: number;
  readonly directory: string;
  readonly args: readonly string[];
  child?: ChildProcess;
}

export interface Finished {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

const program = compiledProgram("quorumlog");
const local = (port: number): string => `127.0.0.1:${port}`;
const peers = (ports: readonly number[]): string => ports.map((port, n) => `n${n}-${local(port)}`).join(";");

/** Every kind of server, with a spare of each, as processes of `quorumlog serve`. */
export class WholeCluster {
  readonly processes: Process[] = [];
  /** The variables that point the commands at it. */
  readonly environment: { [name: string]: string } = {};
  private readonly directory: string;
  private readonly children = new Set<ChildProcess>();
  private isStopped = false;

  constructor(directory: string) {
    this.directory = directory;
  }

  ofRole(role: Role): readonly Process[] {
    return this.processes.filter((server) => server.role === role);
  }

  /** Writes the configuration files. */
  async plan(stack: Stack): Promise<void> {
    if (stack === "log") {
      const ports = await freePorts(3);
      this.environment["QUORUMLOG_PEERS"] = peers(ports);
      await this.add("log", ports, (n, { directory, httpPort }) => ({
        name: `n${n}`,
        keys: { dLegerPeers: peers(ports), dLegerSelfId: `n${n}`, storePathRootDir: directory, httpPort },
      }));
    } else await (stack === "streams" ? this.planStreams() : this.planBrokers());
  }

  private async planStreams(): Promise<void> {
    const [clientPorts, peerPorts] = [await freePorts(3), await freePorts(3)];
    const zkServers = clientPorts.map(local).join(",");
    const namespace = `distributedlog://${zkServers}/streams`;
    const variables = { QUORUMLOG_METADATA: zkServers, QUORUMLOG_LEDGERS_ROOT: "/ledgers" };
    Object.assign(this.environment, variables, { QUORUMLOG_NAMESPACE: namespace });
    const lines = Object.fromEntries(peerPorts.map((port, n) => [`server.${n + 1}`, `${local(port)}:1`]));
    await this.add("metadata", clientPorts, (n, { port, directory, httpPort }) => {
      fs.writeFileSync(path.join(directory, "myid"), `${n + 1}\n`);
      return { name: `zk${n + 1}`, keys: { dataDir: directory, clientPort: port, httpPort, ...lines } };
    });
    await this.add("bookie", await freePorts(3), (_, { port, directory, httpPort }) => ({
      keys: {
        ...{ zkServers, zkLedgersRootPath: "/ledgers", advertisedAddress: "127.0.0.1", bookiePort: port },
        codahaleStatsHttpPort: httpPort,
        journalDirectory: path.join(directory, "journal"),
        ledgerDirectories: path.join(directory, "ledgers"),
      },
    }));
    await this.add("write-proxy", await freePorts(2), (n, { port, httpPort }) => ({
      keys: {},
      flags: [
        "--namespace",
        namespace,
        "--port",
        `${port}`,
        "--http-port",
        `${httpPort}`,
        "--shard",
        `${n + 1}`,
      ],
    }));
  }

  private async planBrokers(): Promise<void> {
    const [namePorts, raftPorts] = [await freePorts(2), await freePorts(3)];
    const namesrvAddr = namePorts.map(local).join(";");
    this.environment["NAMESRV_ADDR"] = namesrvAddr;
    await this.add("name-server", namePorts, (_, { port, httpPort }) => ({
      keys: { httpPort },
      flags: ["--port", `${port}`],
    }));
    await this.add("broker", await freePorts(3), (n, { port, directory, httpPort }) => ({
      name: `group/n${n}`,
      keys: {
        ...{ brokerClusterName: "main", brokerName: "group", namesrvAddr, listenPort: port, httpPort },
        ...{ dLegerPeers: peers(raftPorts), dLegerSelfId: `n${n}`, storePathRootDir: directory },
        vipChannelEnabled: false,
      },
    }));
    await this.add("broker-proxy", await freePorts(2), (_, { port, httpPort }) => ({
      keys: { httpPort },
      flags: ["--name-server", namesrvAddr, "--port", `${port}`],
    }));
  }

  private async add(
    role: Role,
    ports: readonly number[],
    describe: (
      n: number,
      place: { readonly port: number; readonly httpPort: number; readonly directory: string },
    ) => { name?: string; keys: Parameters<typeof writeConfig>[1]; flags?: readonly string[] },
  ): Promise<void> {
    const httpPorts = await freePorts(ports.length);
    for (const [n, port] of ports.entries()) {
      const [address, httpPort] = [local(port), httpPorts[n] as number];
      const directory = path.join(this.directory, `${role}-${n}`);
      fs.mkdirSync(directory, { recursive: true });
      const { name = address, keys, flags = [] } = describe(n, { port, httpPort, directory });
      const args = ["serve", role, "--config", writeConfig(`${directory}.conf`, keys), ...flags];
      this.processes.push({ role, name, address, httpPort, directory, args });
    }
  }

  /** It does not wait for the server. */
  start(server: Process): void {
    if (this.isStopped) throw new Abandoned("the servers were stopped");
    const log = fs.openSync(`${server.directory}.log`, "a");
    server.child = spawnOwned(process.execPath, [program, ...server.args], ["ignore", log, log]);
    fs.closeSync(log);
    this.children.add(server.child);
  }

  async signal({ child }: Process, signal: NodeJS.Signals): Promise<void> {
    if (child?.kill(signal) === true) await once(child, "exit");
  }

  /** The end of the log of each server that is not running. */
  exits(): string {
    return this.processes
      .filter(({ child }) => child?.exitCode !== null || child.signalCode !== null)
      .map(
        ({ name, directory }) =>
          `${name} has exited:\n${fs.readFileSync(`${directory}.log`, "utf8").slice(-1_500)}`,
      )
      .join("\n");
  }

  /** By `/readyz`, which `quorumlog status` does not use. */
  async isReady({ httpPort }: Process): Promise<boolean> {
    const response = await fetch(`http://${local(httpPort)}/readyz`).catch(() => undefined);
    await response?.text();
    return response?.ok === true;
  }

  command(args: readonly string[], timeoutMs = 120_000): Promise<Finished> {
    if (this.isStopped) throw new Abandoned("the servers were stopped");
    const options = { env: { ...process.env, ...this.environment }, timeout: timeoutMs, maxBuffer: 2 ** 28 };
    return new Promise((resolve) => {
      const child = execFile(process.execPath, [program, ...args], options, (_, stdout, stderr) => {
        this.children.delete(child);
        resolve({ code: child.exitCode ?? -1, stdout, stderr });
      });
      this.children.add(child);
    });
  }

  /** @returns the output. @throws Error if the command fails. */
  async run(...args: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await this.command(args);
    if (code !== 0) throw new Error(`quorumlog ${args.join(" ")} exited with ${code}:\n${stdout}${stderr}`);
    return stdout;
  }

  async stop(): Promise<void> {
    this.isStopped = true;
    await Promise.all([...this.children].map(stopOwned));
  }
}
