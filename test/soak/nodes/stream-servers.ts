import { type ChildProcess, execFile } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import * as path from "node:path";
import { promisify } from "node:util";
import { freePort } from "#bench/support/free-ports";
import { Abandoned, retry, spawnOwned, stopOwned } from "#bench/support/processes";
import { compiledProgram } from "#bench/support/project";

const startMsMax = 120_000;
const dlog = compiledProgram("dlog");

export interface Server {
  readonly child: ChildProcess;
  /** The port of `/readyz` and `/metrics`. */
  readonly httpPort: number;
}

export interface BookieServer extends Server {
  readonly id: string;
  readonly conf: string;
  /** Contains its journal and ledger directories. */
  readonly directory: string;
}

/** A metadata server, bookies and write proxies as processes, which a soak test starts and stops one by one. */
export class StreamServers {
  readonly namespace: string;
  readonly cluster: { readonly zkServers: string; readonly ledgersRoot: string };
  private readonly directory: string;
  private readonly port: number;
  private readonly children: ChildProcess[] = [];
  private isStopped = false;

  /** @param port of the metadata server. */
  constructor(directory: string, port: number) {
    this.directory = directory;
    this.port = port;
    this.cluster = { zkServers: `127.0.0.1:${port}`, ledgersRoot: "/ledgers" };
    this.namespace = `distributedlog://127.0.0.1:${port}/streams`;
  }

  private file(name: string, lines: readonly string[]): string {
    const file = path.join(this.directory, name);
    fs.writeFileSync(file, `${lines.join("\n")}\n`);
    return file;
  }

  private spawn(name: string, args: readonly string[]): ChildProcess {
    if (this.isStopped) throw new Abandoned("the servers were stopped");
    const log = fs.openSync(path.join(this.directory, `${name}.log`), "a");
    const child = spawnOwned(process.execPath, args, ["ignore", log, log]);
    fs.closeSync(log);
    this.children.push(child);
    return child;
  }

  private async ready(name: string, server: Server): Promise<Server> {
    const probe = async (): Promise<Server> => {
      if (server.child.exitCode !== null || this.isStopped)
        throw new Abandoned(`${name} exited:\n${fs.readFileSync(path.join(this.directory, `${name}.log`))}`);
      const response = await fetch(`http://127.0.0.1:${server.httpPort}/readyz`);
      const text = await response.text();
      if (!response.ok) throw new Error(text);
      return server;
    };
    return await retry(`${name} is not ready`, probe, startMsMax);
  }

  /** Also formats the cluster and creates the namespace. */
  async startMetadata(): Promise<ChildProcess> {
    const servers = `127.0.0.1:${this.port}`;
    const conf = this.file("metadata.conf", [
      `dataDir=${this.directory}/metadata`,
      `clientPort=${this.port}`,
    ]);
    const child = this.spawn("metadata", [dlog, "zookeeper", conf]);
    const env = { ...process.env, BOOKIE_CONF: this.file("shell.conf", this.clusterLines()) };
    const run = (...args: string[]): Promise<unknown> => {
      if (this.isStopped) throw new Abandoned("the servers were stopped");
      return promisify(execFile)(process.execPath, [dlog, ...args], { env });
    };
    await retry("cannot format the cluster", () => run("bkshell", "metaformat", "-n", "-f"), startMsMax);
    await run("admin", "bind", "-c", "-f", "-l", "/ledgers", "-s", servers, this.namespace);
    return child;
  }

  private clusterLines(): readonly string[] {
    return [`zkServers=127.0.0.1:${this.port}`, "zkLedgersRootPath=/ledgers", "advertisedAddress=127.0.0.1"];
  }

  /** @param prepare receives the bookie's directory before it starts. */
  async startBookie(
    settings: readonly string[],
    prepare?: (directory: string) => void,
  ): Promise<BookieServer> {
    const [port, httpPort] = [await freePort(), await freePort()];
    const name = `bookie-${port}`;
    const conf = this.file(`${name}.conf`, [
      ...this.clusterLines(),
      `bookiePort=${port}`,
      `codahaleStatsHttpPort=${httpPort}`,
      `journalDirectory=${this.directory}/${name}/journal`,
      `ledgerDirectories=${this.directory}/${name}/ledgers`,
      ...settings,
    ]);
    const directory = path.join(this.directory, name);
    prepare?.(directory);
    const bookie = this.spawnBookie({ id: `127.0.0.1:${port}`, conf, directory, httpPort });
    await this.ready(name, bookie);
    return bookie;
  }

  /** Starts a stopped bookie again, and does not wait for it. */
  spawnBookie(bookie: Omit<BookieServer, "child">): BookieServer {
    const child = this.spawn(path.basename(bookie.directory), [dlog, "bookie", "--conf", bookie.conf]);
    return { ...bookie, child };
  }

  /** Runs a command of the bookie shell. @returns its standard output. */
  async bkshell({ conf }: BookieServer, ...args: readonly string[]): Promise<string> {
    const running = promisify(execFile)(process.execPath, [dlog, "bkshell", "-conf", conf, ...args]);
    this.children.push(running.child);
    return (await running).stdout;
  }

  async startProxy(settings: readonly string[]): Promise<Server> {
    const [port, httpPort] = [await freePort(), await freePort()];
    const name = `proxy-${port}`;
    const child = this.spawn(name, [
      compiledProgram("quorumlog"),
      ...["serve", "write-proxy", "--config", this.file(`${name}.conf`, settings)],
      ...["--namespace", this.namespace, "--port", `${port}`, "--http-port", `${httpPort}`],
    ]);
    return await this.ready(name, { child, httpPort });
  }

  async stop(): Promise<void> {
    this.isStopped = true;
    await Promise.all(this.children.map(stopOwned));
  }
}

/** Stops a server with SIGTERM. @returns its exit code. */
export async function terminate({ child }: Server): Promise<number | null> {
  if (child.kill("SIGTERM")) await once(child, "exit");
  return child.exitCode;
}

/** The value of a metric without labels; NaN if it is unknown. */
export async function metricOf({ httpPort }: Server, name: string): Promise<number> {
  const text = await (await fetch(`http://127.0.0.1:${httpPort}/metrics`)).text();
  return Number(new RegExp(`^${name} (\\S+)$`, "m").exec(text)?.[1]);
}
