import * as fs from "node:fs/promises";
import type { TlsMaterial } from "../tls/tls-files.ts";
import { expiryOf } from "../tls/tls-files.ts";
import { LoopDelay } from "./loop-delay.ts";
import { MetricRegistry } from "./metric-registry.ts";

export interface ProcessSources {
  readonly version: string;
  /** Free space is reported for this directory's file system, if the server stores data. */
  readonly directory?: string;
  /** Set if the server has a certificate. */
  readonly tls: TlsMaterial | undefined;
}

/** The metrics that every server has. A service adds its own to the registry. */
export class ProcessMetrics {
  readonly registry: MetricRegistry = new MetricRegistry();
  private loop: LoopDelay | undefined;

  constructor(sources: ProcessSources) {
    defineProcess(this.registry, sources, () => this.loop);
  }

  /** Starts sampling the event loop, which wakes the process many times per second. */
  start(): void {
    this.loop ??= new LoopDelay();
  }

  close(): void {
    this.loop?.close();
  }

  /** The metrics by name, in a human-readable form. */
  async byName(): Promise<object> {
    const metrics = await this.registry.getMetricsAsJSON();
    return Object.fromEntries(
      metrics.map(({ name, values }) => [
        name,
        (values as { value: number; labels: object }[]).map(({ value, labels }) => ({ ...labels, value })),
      ]),
    );
  }
}

function defineProcess(
  registry: MetricRegistry,
  { version, directory, tls }: ProcessSources,
  loop: () => LoopDelay | undefined,
): void {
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
  const help = "Earliest expiry in the node's certificate chain, since the Unix epoch";
  const expiry = tls && expiryOf(tls);
  registry.gauge("quorumlog_certificate_expiry_timestamp_seconds", help, [], (add) => {
    if (expiry !== undefined) add(expiry / 1_000);
  });
  if (directory !== undefined)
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
    () => loop()?.p99Seconds ?? 0,
  );
  gauge(
    "quorumlog_event_loop_delay_max_seconds",
    "Event loop delay, maximum of the last minute or two",
    () => loop()?.maxSeconds ?? 0,
  );
}
