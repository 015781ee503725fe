import { setImmediate as nextTurn } from "node:timers/promises";
import { Worker } from "node:worker_threads";

export interface LoopWatchData {
  /** Changes with each sign of progress. Negative while no work is watched. */
  readonly progress: Int32Array;
  readonly secondsMax: number;
}

/** Abandons work that blocks this thread for too much CPU time, without ending the process. */
export class LoopBreaker {
  private readonly progress = new Int32Array(new SharedArrayBuffer(4)).fill(-1);
  private readonly watch: Worker;
  private count = 0;

  constructor(secondsMax: number) {
    const workerData: LoopWatchData = { progress: this.progress, secondsMax };
    this.watch = new Worker(new URL("./loop-watch.js", import.meta.url), { workerData, execArgv: [] });
  }

  noteProgress(): void {
    this.count = (this.count + 1) % 2 ** 30;
    Atomics.store(this.progress, 0, this.count);
  }

  /** @returns undefined if the work was abandoned. Its stack is then discarded without running `finally` blocks. */
  async race<T>(start: () => Promise<T>, onAbandoned: () => void): Promise<T | undefined> {
    const abandoned = new Promise<undefined>((resolve) =>
      this.watch.once("message", () => {
        onAbandoned();
        resolve(undefined);
      }),
    );
    this.noteProgress();
    try {
      // Node.js survives a termination only in a microtask, and this function must not be on the discarded stack.
      return await Promise.race([abandoned, nextTurn().then(start)]);
    } finally {
      this.watch.removeAllListeners("message");
      Atomics.store(this.progress, 0, -1);
    }
  }

  close(): void {
    void this.watch.terminate();
  }
}
