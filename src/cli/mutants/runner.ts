import type { ChildProcess } from "node:child_process";
import { fork } from "node:child_process";
import * as path from "node:path";
import type { TrialOutcome, TrialRun } from "../../sim/mutant/trial.ts";
import { limitSignal } from "../sim/processor-limit.ts";

/** The heap limit keeps a mutant from exhausting the machine's memory. */
const heapMebibytesMax = 1_024;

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

  run(run: TrialRun): Promise<TrialOutcome> {
    const child = this.ready();
    return new Promise((resolve) => {
      const settle = (outcome: TrialOutcome): void => {
        child.removeAllListeners("message");
        child.removeAllListeners("exit");
        if (outcome.kind === "hung" || outcome.kind === "died") this.stop();
        resolve(outcome);
      };
      child.once("message", (outcome) => settle(outcome as TrialOutcome));
      child.once("exit", (_, signal) => {
        const kind = signal === limitSignal ? "hung" : "died";
        settle({ kind, checker: "", verdict: kind });
      });
      child.send(run);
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
