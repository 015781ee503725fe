import * as path from "node:path";
import { limitSignal } from "#prod/platform/process/cpu-limit";
import { WorkerExit, WorkerPool, WorkerProcess } from "#prod/platform/process/worker-pool";
import type { TrialOutcome, TrialRun } from "./trial.ts";

/** The heap limit keeps a mutant from exhausting the machine's memory. */
const heapMebibytesMax = 1_024;

/** A message to the child process. */
export type Request = { readonly run: TrialRun; readonly mutant: number } | "reached-at-load";

/** The processes that run seeds of the program in one scratch copy. Calls throw once the signal is aborted. */
export class Runner {
  private readonly pool: WorkerPool<WorkerProcess<Request, unknown>>;
  private readonly signal: AbortSignal;

  constructor(root: string, signal: AbortSignal) {
    this.signal = signal;
    this.pool = new WorkerPool(
      () =>
        new WorkerProcess(path.join(root, "dist/tools/mutants/child.js"), {
          cwd: root,
          // Do not inherit the parent's loaders: the copy runs compiled code.
          execArgv: [`--max-old-space-size=${heapMebibytesMax}`],
          stdio: ["ignore", "ignore", "ignore", "ipc"],
        }),
    );
    signal.addEventListener("abort", () => this.stop());
  }

  /** @param mutant the number of the switch to turn on, if any. */
  run(run: TrialRun, mutant = -1): Promise<TrialOutcome> {
    return this.pool.use(async (worker) => {
      const outcome = (await worker.ask({ run, mutant }, this.signal)) as TrialOutcome | WorkerExit;
      if (outcome instanceof WorkerExit) {
        const kind = outcome.how === limitSignal ? "hung" : "died";
        return { kind, checker: "", verdict: kind };
      }
      // An exception can leave half a message in a module's shared buffer, which would affect the next run.
      if (outcome.verdict === "crash") worker.kill();
      return outcome;
    });
  }

  /** The switches that were evaluated while the modules loaded. Undefined if the process failed. */
  async reachedAtLoad(): Promise<readonly number[] | undefined> {
    const numbers = await this.pool.use((worker) => worker.ask("reached-at-load", this.signal));
    return Array.isArray(numbers) ? numbers : undefined;
  }

  stop(): void {
    this.pool.close();
  }
}
