import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import * as readline from "node:readline";
import { portCount } from "#cli/dev/ports";
import { freePorts } from "../../support/free-ports.ts";
import { program } from "./cluster.ts";

export interface Ready {
  readonly console: string;
  readonly services: readonly { readonly role: string; readonly address: string; readonly pid: number }[];
  readonly environment: Record<string, string>;
}

export async function freeRange(): Promise<number> {
  for (;;) {
    const ports = await freePorts(portCount);
    if (ports.every((port, at) => port - at === ports[0])) return ports[0] as number;
  }
}

/** A command that keeps running, with its output as JSON lines. */
export class Background {
  readonly child: ChildProcess;
  readonly exited: Promise<unknown[]>;
  private readonly lines: AsyncIterator<string>;
  private stderr = "";

  constructor(args: readonly string[], env: object = {}) {
    const child = spawn(process.execPath, [program, ...args, "--json"], { env: { ...process.env, ...env } });
    this.child = child;
    this.exited = once(child, "exit");
    this.lines = readline.createInterface({ input: child.stdout })[Symbol.asyncIterator]();
    child.stderr.on("data", (bytes) => {
      this.stderr += bytes;
    });
  }

  async next<T = Record<string, unknown>>(): Promise<T> {
    const { done, value } = await this.lines.next();
    if (done) throw new Error(`the command has ended: ${this.stderr}`);
    return JSON.parse(value) as T;
  }

  async interrupt(): Promise<unknown> {
    this.child.kill("SIGINT");
    return (await this.exited)[0];
  }
}
