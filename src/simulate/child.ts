import { randomUUID } from "node:crypto";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { root } from "../prod/platform/process/invocation.ts";
import { WorkerExit, WorkerProcess } from "../prod/platform/process/worker-pool.ts";
import { nodeEnvironment, nodeFlags, removeCompilerOutput } from "./guest/launch.ts";
import type {
  ChildHang,
  ChildMessage,
  ChildPosition,
  ChildRequest,
  Query,
  RaceProgress,
} from "./guest/protocol.ts";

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
  /** Whether it has passed its self-test. */
  isTested = false;
  private readonly worker: WorkerProcess<ChildRequest | Query, ChildMessage>;
  /** See `src/simulate/guest/child/status.ts`. */
  private readonly status: number;
  private stderr = "";
  private lastStatus: string | undefined;

  /** @param flags for Node.js. */
  constructor(flags: readonly string[]) {
    const statusPath = path.join(os.tmpdir(), `quorumlog-${randomUUID()}`);
    this.status = fs.openSync(statusPath, "wx+", 0o600);
    fs.unlinkSync(statusPath);
    // The runner's loaders, coverage and debugger must not reach the child.
    const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith("NODE_"));
    this.worker = new WorkerProcess(path.join(root, "dist/simulate/guest/child/main.js"), {
      execArgv: [...nodeFlags, ...flags],
      env: { ...Object.fromEntries(inherited), ...nodeEnvironment },
      cwd: root,
      stdio: ["ignore", "ignore", "pipe", "ipc", this.status],
    });
    const isInspected = flags.some((flag) => flag.startsWith("--inspect"));
    this.worker.process.stderr?.setEncoding("utf8").on("data", (text: string) => {
      this.stderr = (this.stderr + text).slice(-stderrCharsMax);
      if (isInspected) process.stderr.write(text);
    });
    this.worker.process.on("exit", () => removeCompilerOutput(this.worker.process.pid));
    this.worker.process.on("close", () => this.closeStatus());
  }

  get isAlive(): boolean {
    return this.worker.isAlive;
  }

  /** Sends the request, if any, and waits for the next message. An abort kills the process. */
  async reply(
    request: ChildRequest | Query | undefined,
    signal: AbortSignal,
    onProgress?: (progress: RaceProgress) => void,
  ): Promise<Reply> {
    const reply = await this.worker.ask(request, signal, (message) => {
      if (message.type === "progress") onProgress?.(message.progress);
      return message.type === "progress";
    });
    if (!(reply instanceof WorkerExit)) return reply;
    const [position, hang] = this.closeStatus().split("\n").map(parsed) as [ChildPosition?, ChildHang?];
    return { type: "death", how: reply.how, stderr: this.stderr, position, hang };
  }

  kill(): void {
    this.worker.kill();
  }

  private closeStatus(): string {
    if (this.lastStatus === undefined) {
      const status = Buffer.alloc(fs.fstatSync(this.status).size);
      fs.readSync(this.status, status, 0, status.length, 0);
      fs.closeSync(this.status);
      this.lastStatus = status.toString();
    }
    return this.lastStatus;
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
