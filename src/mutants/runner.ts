import { type ChildProcess, fork } from "node:child_process";
import * as path from "node:path";
import { limitSignal } from "./cpu-limit.ts";
import type { TrialOutcome, TrialRun } from "./trial.ts";

/** The heap limit keeps a mutant from exhausting the machine's memory. */
const heapMebibytesMax = 1_024;

/** A message to the child process. */
export type Request = { readonly run: TrialRun; readonly mutant: number } | "reached-at-load";

/**
 * A process that runs seeds of the program in one scratch copy, one at a time. It is restarted if it had to
 * be stopped.
 */
export class Runner {
  private readonly root: string;
  private child: ChildProcess | undefined;

  constructor(root: string) {
    this.root = root;
  }

  /** @param mutant the number of the switch to turn on, if any. */
  async run(run: TrialRun, mutant = -1): Promise<TrialOutcome> {
    const outcome = await this.ask<TrialOutcome>({ run, mutant });
    if (typeof outcome === "string") return { kind: outcome, checker: "", verdict: outcome };
    // An exception can leave half a message in a module's shared buffer, which would affect the next run.
    if (outcome.verdict === "crash") this.stop();
    return outcome;
  }

  /** The switches that were evaluated while the modules loaded. Undefined if the process failed. */
  async reachedAtLoad(): Promise<readonly number[] | undefined> {
    const numbers = await this.ask<readonly number[]>("reached-at-load");
    return typeof numbers === "string" ? undefined : numbers;
  }

  private ask<Response>(request: Request): Promise<Response | "hung" | "died"> {
    const child = this.ready();
    return new Promise((resolve) => {
      const settle = (response: Response | "hung" | "died"): void => {
        child.removeAllListeners("message");
        child.removeAllListeners("exit");
        resolve(response);
      };
      child.once("message", (response) => settle(response as Response));
      child.once("exit", (_, signal) => settle(signal === limitSignal ? "hung" : "died"));
      child.send(request);
    });
  }

  stop(): void {
    this.child?.kill("SIGKILL");
    this.child = undefined;
  }

  private ready(): ChildProcess {
    const { child: last } = this;
    if (last !== undefined && last.exitCode === null && last.signalCode === null) return last;
    const child = fork(path.join(this.root, "dist/cli/mutants/child.js"), [], {
      cwd: this.root,
      // Do not inherit the parent's loaders: the copy runs compiled code.
      execArgv: [`--max-old-space-size=${heapMebibytesMax}`],
      stdio: ["ignore", "ignore", "ignore", "ipc"],
    });
    child.on("error", () => {}); // A send can fail if the process has just died. The exit handler covers that.
    this.child = child;
    return child;
  }
}
