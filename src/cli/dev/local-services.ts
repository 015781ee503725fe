import * as fs from "node:fs";
import * as path from "node:path";
import { LogError } from "../../core/base/errors.ts";
import { program } from "../../prod/platform/process/invocation.ts";
import type { Role } from "../../prod/platform/process/roles.ts";
import { logFileVariable } from "../../prod/runtime/logging/log-file.ts";
import { boundVariable, type ServerMessage } from "../../prod/runtime/logging/server-message.ts";
import { type LocalServer, writeConfig } from "../../prod/servers/one-machine/local-server.ts";
import { local } from "../../prod/servers/one-machine/ports.ts";
import type { ProxyOptions } from "../../prod/servers/write-proxy/proxy-server.ts";
import { confFile } from "../command/home.ts";
import { ServerProcess } from "../command/server-process.ts";

export interface LocalService {
  readonly role: Role;
  readonly address: string;
  /** The display name: `bookie 127.0.0.1:3181`. */
  readonly name: string;
  /** The arguments for `quorumlog serve ROLE`. */
  readonly args: readonly string[];
}

export interface RunningService extends LocalService {
  readonly pid: number;
  readonly log: string;
}

/** Writes the server's configuration file into the directory. */
export function serviceOf(server: LocalServer, directory: string, logProgram?: string): LocalService {
  const { role, port } = server;
  const args =
    server.role === "write-proxy"
      ? proxyArguments(server.options)
      : ["--config", writeConfig(directory, server)];
  if (role === "log" && logProgram !== undefined) args.push("--program", logProgram);
  return { role, address: local(port), name: `${role.replace("-", " ")} ${local(port)}`, args };
}

function proxyArguments({ namespace, port, statsPort, shard }: ProxyOptions): string[] {
  return [
    ...["--config", confFile("write_proxy.conf"), "--namespace", namespace],
    ...["--port", `${port}`, "--http-port", `${statsPort}`, "--shard", `${shard}`],
  ];
}

const stopMsMax = 12_000;
/** These would override or contradict the generated configuration. */
const configuringVariable = /^(QUORUMLOG_(?!LOG_LEVEL$)|WP_|NAMESRV_ADDR$)/;

/** Local services, each in its own process, which exit with this one. */
export class LocalServices {
  private readonly logs: string;
  private readonly nodeFlags: readonly string[];
  /** The processes of each call of `start`. */
  private readonly batches: ServerProcess[][] = [];
  private readonly onExit: (service: RunningService, left: number) => void;
  private isStopping = false;

  /** @param onExit is called when a service exits unexpectedly, with the number that still run. */
  constructor(
    logs: string,
    nodeFlags: readonly string[],
    onExit: (service: RunningService, left: number) => void,
  ) {
    this.logs = logs;
    this.nodeFlags = nodeFlags;
    this.onExit = onExit;
    fs.mkdirSync(logs, { recursive: true });
  }

  /**
   * Starts services in parallel, and returns once all are serving. @throws LogError with the output of one
   * that failed.
   */
  async start(services: readonly LocalService[]): Promise<readonly RunningService[]> {
    if (this.isStopping) throw new LogError("unavailable", "the local cluster is stopping");
    const batch: ServerProcess[] = [];
    this.batches.push(batch);
    return await Promise.all(services.map((service) => this.startOne(service, batch)));
  }

  private async startOne(service: LocalService, batch: ServerProcess[]): Promise<RunningService> {
    const log = path.join(this.logs, `${service.name.replace(/\W+/g, "-")}.log`);
    const output = fs.openSync(log, "a");
    const inherited = Object.entries(process.env).filter(([name]) => !configuringVariable.test(name));
    const server = new ServerProcess([...this.nodeFlags, program, "serve", service.role, ...service.args], {
      stdio: ["ignore", output, output, "ipc"],
      env: { ...Object.fromEntries(inherited), [logFileVariable]: log, [boundVariable]: "1" },
    });
    fs.closeSync(output);
    batch.push(server);
    server.child.on("message", (message: ServerMessage) => {
      if (message.type === "started" && message.waits !== undefined && process.stderr.isTTY)
        process.stderr.write(`${service.name} is waiting: ${message.waits}\n`);
    });
    const { pid } = server.child;
    if ((await server.started) !== "started" || pid === undefined) {
      const how = await server.exited;
      const why =
        pid === undefined ? how : fs.readFileSync(log, "utf8").trimEnd().split("\n").slice(-5).join("\n");
      throw new LogError("unavailable", `${service.name} did not start:\n${why}`);
    }
    const running = { ...service, pid, log };
    void server.exited.then(() => {
      const left = this.batches.flat().filter(({ ended }) => ended === undefined);
      if (!this.isStopping) this.onExit(running, left.length);
    });
    return running;
  }

  /**
   * Stops in reverse order: proxies need bookies to complete their segments, and bookies need metadata to
   * deregister.
   */
  async stop(): Promise<void> {
    this.isStopping = true;
    for (const batch of [...this.batches].reverse())
      await Promise.all(batch.map((server) => server.stop(stopMsMax)));
  }
}
