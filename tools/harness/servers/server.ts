import type { ChildProcess } from "node:child_process";
import * as http from "node:http";
import { text as readText } from "node:stream/consumers";
import type { Role } from "#prod/platform/process/roles";
import { hangMsMax, retry } from "../processes.ts";
import { compiledProgram } from "../project.ts";
import { type Environment, Process } from "./process.ts";

/** One scrape of /metrics, keyed both by name and by name with labels. */
export type Metrics = ReadonlyMap<string, number>;
export type Command = readonly [program: "quorumlog" | "dlog" | "mq", ...args: string[]];

export interface ServerPlan {
  readonly role: Role;
  /** As `quorumlog status` names it. The default is its address. */
  readonly id?: string;
  readonly port: number;
  /** The port of `/readyz` and `/metrics`; 0 for none. */
  readonly httpPort: number;
  /** Its directory. Its log and its configuration file have the same path, with `.log` and `.conf`. */
  readonly data: string;
  readonly command: Command;
  readonly environment?: Environment;
}

/** For one start. */
export interface StartOptions {
  readonly flags?: readonly string[];
  /** A command that runs the server, such as `strace`. */
  readonly wrapper?: readonly string[];
}

export const localAddress = (port: number): string => `127.0.0.1:${port}`;

/** A server of any role and any release. */
export class Server extends Process {
  readonly role: Role;
  readonly id: string;
  readonly port: number;
  readonly address: string;
  readonly httpPort: number;
  readonly data: string;
  readonly config: string;
  readonly command: Command;
  /** These three apply from the next start. `build` is the root of a built checkout. */
  build: string;
  flags: readonly string[] = [];
  readonly environment: Environment;

  constructor(plan: ServerPlan, build: string) {
    const { role, port, data, id = localAddress(port) } = plan;
    super(`${role} ${id}`, `${data}.log`);
    this.role = role;
    this.id = id;
    this.port = port;
    this.address = localAddress(port);
    this.httpPort = plan.httpPort;
    this.data = data;
    this.config = `${data}.conf`;
    this.command = plan.command;
    this.build = build;
    this.environment = { ...plan.environment };
  }

  /** Starts it without waiting. */
  spawn({ flags = [], wrapper = [] }: StartOptions = {}): ChildProcess {
    const [program, ...args] = this.command;
    return this.execute(
      [...wrapper, process.execPath, compiledProgram(program, this.build), ...args, ...this.flags, ...flags],
      { environment: this.environment, channel: "ipc" },
    );
  }

  /** Resolves once it reports that it has started, and rejects with its output if it exits instead. */
  start(options?: StartOptions): Promise<this> {
    return new Promise((resolve, reject) => {
      const exited = (): void => reject(this.exitError());
      const child = this.spawn(options).once("exit", exited).once("error", reject);
      child.on("message", ({ type }: { readonly type?: string }) => {
        if (type !== "started") return;
        child.off("exit", exited);
        resolve(this);
      });
    });
  }

  /** By `/readyz`. */
  async isReady(): Promise<boolean> {
    return (await this.get("/readyz", hangMsMax).catch(() => undefined))?.status === 200;
  }

  ready(): Promise<this> {
    const check = async (): Promise<this> => {
      if (!this.isRunning) throw this.exitError();
      const { status, text } = await this.get("/readyz", hangMsMax);
      if (status !== 200) throw new Error(text);
      return this;
    };
    return retry(`${this.name} is not ready`, check);
  }

  /** @throws if it does not respond in time; Abandoned if its cluster was stopped. */
  async metrics(timeoutMs = 2_000): Promise<Metrics> {
    const { text } = await this.get("/metrics", timeoutMs);
    const values = new Map<string, number>();
    for (const [, name = "", labels = "", value] of text.matchAll(/^([a-z_]+)(\{.*\})? (\S+)$/gm))
      values.set(name, Number(value)).set(`${name}${labels}`, Number(value));
    return values;
  }

  /** NaN if it is unknown. */
  async metric(name: string): Promise<number> {
    return (await this.metrics(hangMsMax)).get(name) ?? Number.NaN;
  }

  /** The first use of fetch compiles WebAssembly in the background, which would disturb a cold measurement. */
  private async get(route: string, timeoutMs: number): Promise<{ status: number | undefined; text: string }> {
    this.checkNotEnded();
    const options = { signal: AbortSignal.timeout(timeoutMs), agent: false };
    const response = await new Promise<http.IncomingMessage>((resolve, reject) =>
      http.get(`http://${localAddress(this.httpPort)}${route}`, options, resolve).on("error", reject),
    );
    return { status: response.statusCode, text: await readText(response) };
  }
}

export async function startAll(servers: readonly Server[]): Promise<void> {
  await Promise.all(servers.map((server) => server.start()));
}

/** The process ids, as the benchmarks report them. */
export function leaderFirst(servers: readonly Server[], leader: Server): number[] {
  return [leader, ...servers.filter((server) => server !== leader)].map(({ pid }) => pid);
}
