import * as fs from "node:fs";
import * as path from "node:path";
// Loading the server's code is one long turn, whatever the tree. This puts it before the measurement.
import "#prod/servers/metadata/metadata-node";
import { collectGarbage } from "#harness/garbage";

/**
 * Preloaded into a server with `--import`. On SIGUSR2 it writes a `ProbeReport` to a file named after the
 * process, in the directory that the query string of this module's URL names.
 */
export interface ProbeReport {
  /** The longest time between two ticks of a 1 ms timer since the last report, as CPU time of the main thread. */
  readonly turnCpuMs: number;
  /** The same by the clock, which includes the time that the process waited for a CPU. */
  readonly turnMs: number;
  /** The heap and all buffers after a full collection. */
  readonly liveBytes: number;
  /** The CPU time of the main thread in that collection. */
  readonly collectionMs: number;
}

const directory = new URL(import.meta.url).searchParams.get("directory") ?? ".";
const schedstat = fs.openSync("/proc/thread-self/schedstat", "r");
const text = Buffer.alloc(64);

function now(): { readonly cpu: number; readonly wall: number } {
  const length = fs.readSync(schedstat, text, 0, text.length, 0);
  return { cpu: Number.parseInt(text.toString("latin1", 0, length), 10) / 1e6, wall: performance.now() };
}

let last: ReturnType<typeof now> | undefined;
let [turnCpuMs, turnMs] = [0, 0];

setInterval(() => {
  const tick = now();
  turnCpuMs = Math.max(turnCpuMs, tick.cpu - (last ?? tick).cpu);
  turnMs = Math.max(turnMs, tick.wall - (last ?? tick).wall);
  last = tick;
}, 1).unref();

process.on("SIGUSR2", () => {
  const before = now();
  collectGarbage();
  const collectionMs = now().cpu - before.cpu;
  // Buffers are freed in the background, and the next collection waits for that.
  collectGarbage();
  const { heapUsed, external } = process.memoryUsage();
  const report: ProbeReport = { turnCpuMs, turnMs, liveBytes: heapUsed + external, collectionMs };
  const file = path.join(directory, `${process.pid}.json`);
  fs.writeFileSync(`${file}.new`, JSON.stringify(report));
  fs.renameSync(`${file}.new`, file);
  [turnCpuMs, turnMs, last] = [0, 0, undefined];
});
