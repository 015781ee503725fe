import { type ChildProcess, fork } from "node:child_process";
import { randomUUID } from "node:crypto";
import * as fs from "node:fs";
import type { Socket } from "node:net";
import * as os from "node:os";
import * as path from "node:path";
import { nodeEnvironment, nodeFlags } from "../guest/launch.ts";
import type { ChildHang, ChildMessage, ChildPosition, ChildRequest } from "../guest/protocol.ts";
import { root } from "../prod/base/invocation.ts";

const stderrCharsMax = 16_000;

/** The child process has ended. */
export interface Death {
  readonly type: "death";
  /** `SIGABRT` or `exit code 1`. */
  readonly how: string;
  readonly stderr: string;
  readonly position: ChildPosition | undefined;
  readonly hang: ChildHang | undefined;
}

export type Reply = ChildMessage | Death;

/** A process that runs simulations, so that an abort or a lack of memory cannot end the test runner. */
export class Child {
  private readonly process: ChildProcess;
  /** See `src/guest/child/status.ts`. */
  private readonly status: number;
  private stderr = "";
  private death: Death | undefined;
  private onReply: (reply: Reply) => void = () => undefined;

  /** @param flags for Node.js. */
  constructor(flags: readonly string[]) {
    const statusPath = path.join(os.tmpdir(), `quorumlog-${randomUUID()}`);
    this.status = fs.openSync(statusPath, "wx+", 0o600);
    fs.unlinkSync(statusPath);
    // The runner's loaders, coverage and debugger must not reach the child.
    const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith("NODE_"));
    this.process = fork(path.join(root, "dist/guest/child/main.js"), {
      execArgv: [...nodeFlags, ...flags],
      env: { ...Object.fromEntries(inherited), ...nodeEnvironment },
      cwd: root,
      serialization: "advanced",
      stdio: ["ignore", "ignore", "pipe", "ipc", this.status],
    });
    const isInspected = flags.some((flag) => flag.startsWith("--inspect"));
    this.process.stderr?.setEncoding("utf8").on("data", (text: string) => {
      this.stderr = (this.stderr + text).slice(-stderrCharsMax);
      if (isInspected) process.stderr.write(text);
    });
    this.process.on("message", (message: ChildMessage) => this.onReply(message));
    this.process.on("error", (error) => this.onDeath(error.message));
    this.process.on("close", (code, signal) => this.onDeath(signal ?? `exit code ${code}`));
  }

  get isAlive(): boolean {
    return this.death === undefined && !this.process.killed;
  }

  /** Sends the request, if any, and waits for the next message. An abort kills the process. */
  async reply(request: ChildRequest | undefined, signal: AbortSignal): Promise<Reply> {
    const kill = (): void => this.kill();
    if (signal.aborted) kill();
    signal.addEventListener("abort", kill);
    this.keepParentAlive("ref");
    try {
      const reply = await new Promise<Reply>((resolve) => {
        this.onReply = resolve;
        if (this.death !== undefined) resolve(this.death);
        // If the channel is closed, the process has died, and its death is the reply.
        else if (request !== undefined) this.process.send(request, () => undefined);
      });
      signal.throwIfAborted();
      return reply;
    } finally {
      this.onReply = () => undefined;
      signal.removeEventListener("abort", kill);
      this.keepParentAlive("unref");
    }
  }

  kill(): void {
    this.process.kill("SIGKILL");
  }

  private keepParentAlive(method: "ref" | "unref"): void {
    for (const handle of [this.process, this.process.channel, this.process.stderr as Socket | null])
      handle?.[method]();
  }

  private onDeath(how: string): void {
    if (this.death !== undefined) return;
    const status = Buffer.alloc(fs.fstatSync(this.status).size);
    fs.readSync(this.status, status, 0, status.length, 0);
    fs.closeSync(this.status);
    const [position, hang] = status.toString().split("\n").map(parsed);
    this.death = {
      type: "death",
      how,
      stderr: this.stderr,
      position: position as ChildPosition | undefined,
      hang: hang as ChildHang | undefined,
    };
    this.onReply(this.death);
  }
}

function parsed(line: string): unknown {
  try {
    return JSON.parse(line) ?? undefined;
  } catch {
    // The process died before it wrote this line.
    return undefined;
  }
}
