/** The thread of `LoopBreaker`. It measures CPU time, so that a busy machine does not look like a loop. */
import { setTimeout as sleep } from "node:timers/promises";
import { parentPort, workerData } from "node:worker_threads";
import type { LoopWatchData } from "./loop-breaker.ts";

const { progress, secondsMax } = workerData as LoopWatchData;
const pollEveryMs = 100;

async function terminateMainThread(): Promise<void> {
  const { Session } = await import("node:inspector");
  const session = new Session();
  session.connectToMainThread();
  session.post("Runtime.terminateExecution", () => {
    session.disconnect();
    parentPort?.postMessage("abandoned");
  });
}

let [last, since] = [-1, process.cpuUsage()];
for (;;) {
  await sleep(pollEveryMs);
  const current = Atomics.load(progress, 0);
  const { user, system } = process.cpuUsage(since);
  const isLooping = current >= 0 && current === last && user + system > secondsMax * 1e6;
  if (isLooping) await terminateMainThread();
  if (isLooping || current !== last) [last, since] = [current, process.cpuUsage()];
}
