import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import type { AsyncMeasurement, Letter, Row } from "./measurement.ts";

export type WorkerRequest = { readonly ask: "round" } | { readonly ask: "rows"; readonly bare?: number };
export type WorkerResponse = { readonly rows: readonly Row[] } | { readonly error: string };

/**
 * Runs a measurement in its own process, so that one measurement cannot deoptimize another's code. The
 * process works only on request, so one CPU is in use at a time.
 */
export class Remote implements AsyncMeasurement {
  readonly letter: Letter;
  private readonly child: ChildProcess;
  private readonly ended: Promise<WorkerResponse[]>;

  constructor(letter: Letter, args: readonly string[]) {
    this.letter = letter;
    const worker = fileURLToPath(new URL("worker.js", import.meta.url));
    this.child = fork(worker, [letter, ...args], { stdio: ["ignore", "inherit", "inherit", "ipc"] });
    this.ended = once(this.child, "exit").then(() => [{ error: "the worker process exited" }]);
    process.once("exit", () => this.stop());
  }

  async round(): Promise<void> {
    await this.ask({ ask: "round" });
  }

  rows(bare: number | undefined): Promise<readonly Row[]> {
    return this.ask(bare === undefined ? { ask: "rows" } : { ask: "rows", bare });
  }

  stop(): void {
    this.child.kill("SIGKILL");
  }

  private async ask(request: WorkerRequest): Promise<readonly Row[]> {
    this.child.send(request);
    const [answer] = (await Promise.race([once(this.child, "message"), this.ended])) as [WorkerResponse];
    if ("error" in answer) throw new Error(`(${this.letter}): ${answer.error}`);
    return answer.rows;
  }
}
