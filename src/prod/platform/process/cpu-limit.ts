import { Worker } from "node:worker_threads";

/** The signal that kills a process whose run used too much CPU time. Nothing else sends it. */
export const limitSignal = "SIGALRM";

/**
 * Kills this process if a run uses more than `secondsMax` of CPU time. Wall time does not count, so a busy
 * machine cannot change the result. A separate thread does the check, because a hung run blocks the main
 * thread.
 *
 * @returns a function to call at the start of each run.
 */
export function limitRuns(secondsMax: number): () => void {
  const watch = new Worker(new URL("./cpu-watch.js", import.meta.url), {
    workerData: secondsMax,
    execArgv: [],
  });
  watch.unref();
  return () => watch.postMessage("begins");
}
