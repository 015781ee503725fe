import * as fs from "node:fs/promises";
import type { LoopDelay } from "./loop-delay.ts";
import type { MetricRegistry } from "./metric-registry.ts";

export interface ProcessSources {
  readonly version: string;
  /** Free space is reported for this directory's file system. */
  readonly directory: string;
  readonly loop: LoopDelay;
}

/** The process's resource usage and limits. */
export function defineProcess(registry: MetricRegistry, { version, directory, loop }: ProcessSources): void {
  const gauge = (name: string, help: string, read: () => number): void =>
    registry.gauge(name, help, [], (add) => add(read()));
  /** A gauge that is omitted if the operating system does not report it. */
  const optionalGauge = (name: string, help: string, read: () => Promise<number>): void =>
    registry.gauge(name, help, [], async (add) => {
      const value = await read().catch(() => Number.NaN);
      if (!Number.isNaN(value)) add(value);
    });
  registry.gauge("quorumlog_build_info", "1, labelled with the version", ["version", "node_version"], (add) =>
    add(1, { version, node_version: process.version }),
  );
  optionalGauge(
    "quorumlog_disk_free_bytes",
    "Free bytes available to the node on its file system",
    async () => {
      const { bavail, bsize } = await fs.statfs(directory);
      return bavail * bsize;
    },
  );
  gauge("process_resident_memory_bytes", "Resident memory of the process", () => process.memoryUsage.rss());
  gauge("process_heap_used_bytes", "JavaScript heap in use", () => process.memoryUsage().heapUsed);
  gauge(
    "process_start_time_seconds",
    "When the process started, since the Unix epoch",
    () => Math.round(performance.timeOrigin) / 1_000,
  );
  // Subtract the descriptor used for the listing.
  optionalGauge(
    "process_open_fds",
    "Open files and sockets",
    async () => (await fs.readdir("/proc/self/fd")).length - 1,
  );
  optionalGauge("process_max_fds", "Limit on open files and sockets", async () =>
    Number(/^Max open files +(\d+)/m.exec(await fs.readFile("/proc/self/limits", "utf8"))?.[1]),
  );
  registry.counter("process_cpu_seconds_total", "CPU time, user and system", [], (add) => {
    const { user, system } = process.cpuUsage();
    add((user + system) / 1_000_000);
  });
  gauge(
    "quorumlog_event_loop_delay_seconds",
    "Event loop delay, 99th percentile of the last minute or two",
    () => loop.p99Seconds,
  );
  gauge(
    "quorumlog_event_loop_delay_max_seconds",
    "Event loop delay, maximum of the last minute or two",
    () => loop.maxSeconds,
  );
}
