import * as fs from "node:fs/promises";
import { second } from "../../../core/base/units.ts";
import type { TaskHealth } from "../../../core/io/task-health.ts";
import { commit } from "../../platform/process/commit.ts";
import { descriptorDirectory, descriptorsMax } from "../../platform/process/platform.ts";
import { latest } from "../../platform/process/watched-files.ts";
import { expiryOf, type TlsMaterial } from "../../platform/tls/tls-files.ts";
import { type Audience, metricsFor } from "./audience.ts";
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
  private tasks: TaskHealth | undefined;
  private loop: LoopDelay | undefined;

  constructor(sources: ProcessSources) {
    defineProcess(this.registry, sources, () => this.loop);
    this.registry.collect("quorumlog_task_faults_total", (add) => {
      for (const [task, count] of this.tasks?.faults ?? []) add(count, { task });
    });
    this.registry.collect("quorumlog_admission_wait_seconds", (add) => {
      for (const [queue, load] of this.tasks?.queues ?? []) add(load().expectedWait / second, { queue });
    });
    this.registry.collect("quorumlog_admission_refusals_total", (add) => {
      for (const [queue, load] of this.tasks?.queues ?? []) add(load().refusals, { queue });
    });
    this.registry.collect("quorumlog_clock_offset_seconds", (add) => {
      for (const [peer, offset] of this.tasks?.clocks.offsets ?? []) add(offset / second, { peer });
    });
    this.registry.collect("quorumlog_task_failing", (add) => {
      const failing = new Set(this.tasks?.failing.map(({ task }) => task));
      for (const task of this.tasks?.faults.keys() ?? []) add(Number(failing.has(task)), { task });
    });
  }

  /** Starts sampling the event loop, which wakes the process many times per second. */
  start(tasks?: TaskHealth): void {
    this.watch(tasks);
    this.loop ??= new LoopDelay();
  }

  /** Reports these tasks, without sampling the event loop. */
  watch(tasks: TaskHealth | undefined): void {
    this.tasks = tasks;
  }

  close(): void {
    this.loop?.close();
  }

  /** The metrics in Prometheus's text format. */
  page(audience: Audience): Promise<string> {
    return metricsFor(audience, this.registry).metrics();
  }

  /** The metrics by name, in a human-readable form. */
  async byName(audience: Audience): Promise<object> {
    const metrics = await metricsFor(audience, this.registry).getMetricsAsJSON();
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
  /** A gauge that is omitted if the operating system does not report it. */
  const optionalGauge = (name: string, read: () => Promise<number>): void =>
    registry.collect(name, async (add) => {
      const value = await read().catch(() => Number.NaN);
      if (Number.isFinite(value)) add(value);
    });
  registry.collect("quorumlog_build_info", (add) =>
    add(1, { version, commit, node_version: process.version }),
  );
  registry.collect("quorumlog_certificate_expiry_timestamp_seconds", (add) => {
    const expiry = tls && expiryOf(latest(tls));
    if (expiry !== undefined) add(expiry / 1_000);
  });
  if (directory !== undefined)
    optionalGauge("quorumlog_disk_free_bytes", async () => {
      const { bavail, bsize } = await fs.statfs(directory);
      return bavail * bsize;
    });
  registry.value("process_resident_memory_bytes", () => process.memoryUsage.rss());
  registry.value("process_heap_used_bytes", () => process.memoryUsage().heapUsed);
  registry.value("process_start_time_seconds", () => Math.round(performance.timeOrigin) / 1_000);
  // Subtract the descriptor used for the listing.
  optionalGauge("process_open_fds", async () => (await fs.readdir(descriptorDirectory())).length - 1);
  optionalGauge("process_max_fds", async () => descriptorsMax());
  registry.collect("process_cpu_seconds_total", (add) => {
    const { user, system } = process.cpuUsage();
    add((user + system) / 1_000_000);
  });
  registry.value("quorumlog_event_loop_delay_seconds", () => loop()?.p99Seconds ?? 0);
  registry.value("quorumlog_event_loop_delay_max_seconds", () => loop()?.maxSeconds ?? 0);
}
