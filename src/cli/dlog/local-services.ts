import type { ChildProcess } from "node:child_process";
import { spawn } from "node:child_process";
import * as fs from "node:fs";
import * as path from "node:path";
import { LogError } from "../../core/base/errors.ts";
import { logFileVariable } from "../../prod/service/log-file.ts";
import type { ServerMessage } from "../../prod/service/server-message.ts";
import { boundVariable } from "../../prod/service/server-message.ts";

export interface LocalService {
  /** The display name: `bookie 127.0.0.1:3181`. */
  readonly name: string;
  /** The arguments for `dlog`. */
  readonly args: readonly string[];
  readonly environment?: { readonly [name: string]: string };
}

const stopMsMax = 12_000;

/** Local services, each in its own process, which exit with this one. */
export class LocalServices {
  private readonly program: string;
  private readonly logs: string;
  private readonly running: { readonly service: LocalService; readonly child: ChildProcess }[] = [];
  private readonly onExit: (service: LocalService) => void;
  private isStopping = false;

  /** @param onExit is called when a service exits unexpectedly. */
  constructor(program: string, logs: string, onExit: (service: LocalService) => void) {
    this.program = program;
    this.logs = logs;
    this.onExit = onExit;
    fs.mkdirSync(logs, { recursive: true });
  }

  /**
   * Starts services in parallel, and returns once all are serving. @throws LogError with the output of one
   * that failed.
   */
  async start(services: readonly LocalService[]): Promise<readonly number[]> {
    return await Promise.all(services.map((service) => this.startOne(service)));
  }

  private startOne(service: LocalService): Promise<number> {
    if (this.isStopping)
      return Promise.reject(new LogError("unavailable", `${service.name}: the local cluster is stopping`));
    const log = path.join(this.logs, `${service.name.replace(/\W+/g, "-")}.log`);
    const output = fs.openSync(log, "a");
    const child = spawn(process.execPath, [this.program, ...service.args], {
      // Only this process must receive a terminal's Ctrl-C, so that it can stop the services in order.
      detached: true,
      stdio: ["ignore", output, output, "ipc"],
      env: { ...process.env, ...service.environment, [logFileVariable]: log, [boundVariable]: "1" },
    });
    fs.closeSync(output);
    this.running.push({ service, child });
    return new Promise((resolve, reject) => {
      let isUp = false;
      child.on("message", ({ type }: ServerMessage) => {
        if (type !== "started") return;
        isUp = true;
        resolve(child.pid as number);
      });
      child.once("exit", () => {
        if (this.isStopping) return;
        if (isUp) return this.onExit(service);
        const output = fs.readFileSync(log, "utf8").trimEnd().split("\n").slice(-5).join("\n");
        reject(new LogError("unavailable", `${service.name} did not start:\n${output}`));
      });
    });
  }

  /**
   * Stops in reverse order: proxies need bookies to complete their segments, and bookies need metadata to
   * deregister.
   */
  async stop(): Promise<void> {
    this.isStopping = true;
    for (const { child } of [...this.running].reverse()) {
      if (child.exitCode !== null || child.signalCode !== null) continue;
      const exited = new Promise((resolve) => child.once("exit", resolve));
      child.kill("SIGTERM");
      const timer = setTimeout(() => child.kill("SIGKILL"), stopMsMax);
      await exited;
      clearTimeout(timer);
    }
  }
}
