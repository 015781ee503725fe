import type { Load, LoadResult } from "../peers/peer.ts";
import { quantile, round } from "../support/figures.ts";
import { cpuSecondsOf } from "../support/process-stats.ts";

/** Warm-up time for connections and queues. A shorter measurement gets an equally short warm-up. */
const settleMsMax = 1_000;

/** A system for which this process generates the load. */
export interface LoadTarget {
  /** Its processes, the leader first. */
  readonly pids: readonly number[];
  /** @param worker zero-based index of the concurrent appender. */
  append(payload: Uint8Array, worker: number): Promise<unknown>;
  /** Number of syncs that the leader has performed. */
  syncs?(): Promise<number>;
}

interface Sample {
  readonly at: number;
  readonly cpu: readonly number[];
  readonly own: number;
  readonly syncs: number;
}

async function sample({ pids, syncs }: LoadTarget): Promise<Sample> {
  const synced = (await syncs?.()) ?? 0;
  const { user, system } = process.cpuUsage();
  const cpu = pids.map((pid) => cpuSecondsOf(pid) ?? 0);
  return { at: performance.now(), cpu, own: (user + system) / 1_000_000, syncs: synced };
}

/** Keeps `inFlight` appends in flight and measures them, after a warm-up of up to one second. */
export async function drive(driven: LoadTarget, { bytes, inFlight, seconds }: Load): Promise<LoadResult> {
  const payload = new Uint8Array(bytes).fill(65);
  const latencies: number[] = [];
  let counting = false;
  let running = true;
  const work = async (worker: number): Promise<void> => {
    for (let at = performance.now(); running; ) {
      const counted = counting;
      await driven.append(payload, worker);
      const now = performance.now();
      if (counted && counting) latencies.push(now - at);
      at = now;
    }
  };
  const workers = Promise.all(Array.from({ length: inFlight }, (_, worker) => work(worker)));
  // Stop waiting if a worker fails.
  await Promise.race([workers, pause(Math.min(settleMsMax, seconds * 1_000))]);
  const before = await sample(driven);
  counting = true;
  await Promise.race([workers, pause(seconds * 1_000)]);
  counting = false;
  const after = await sample(driven);
  running = false;
  await workers;
  return timedOf(latencies, before, after, driven.syncs !== undefined);
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

function timedOf(latencies: number[], before: Sample, after: Sample, reportsSyncs: boolean): LoadResult {
  latencies.sort((a, b) => a - b);
  const seconds = (after.at - before.at) / 1_000;
  const count = latencies.length;
  const micros = (cpu: number): number => Math.round((cpu * 1_000_000) / Math.max(count, 1));
  const syncs = after.syncs - before.syncs;
  return {
    perSecond: Math.round(count / seconds),
    p50Ms: round(quantile(latencies, 0.5)),
    p90Ms: round(quantile(latencies, 0.9)),
    p99Ms: round(quantile(latencies, 0.99)),
    nodeCpuMicros: after.cpu.map((cpu, at) => micros(cpu - (before.cpu[at] ?? 0))),
    loadCpuMicros: micros(after.own - before.own),
    ...(reportsSyncs
      ? {
          syncsPerSecond: Math.round(syncs / seconds),
          appendsPerSync: Math.round((count * 10) / Math.max(syncs, 1)) / 10,
        }
      : {}),
  };
}
