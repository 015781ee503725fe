import { parentPort, workerData } from "node:worker_threads";
import { limitSignal } from "./cpu-limit.ts";

/**
 * The thread that monitors its process's runs; see `limitRuns`. It receives a message at the start of each.
 */
const microsecondsMax = (workerData as number) * 1e6;
const pollEveryMs = 100;
let before = process.cpuUsage();

parentPort?.on("message", () => {
  before = process.cpuUsage();
});

setInterval(() => {
  const { user, system } = process.cpuUsage(before);
  if (user + system > microsecondsMax) process.kill(process.pid, limitSignal);
}, pollEveryMs);
