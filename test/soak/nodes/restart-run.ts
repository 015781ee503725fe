import * as fs from "node:fs";
import * as path from "node:path";
import { segmentName } from "#core/storage/format/segment";
import { memoryOf } from "#harness/process-stats";
import { retry } from "#harness/processes";
import type { LogGroup } from "#harness/servers/log-group";
import type { Server } from "#harness/servers/server";
import { LogClient } from "#prod/clients/log/log-client";
import { groupDirectory } from "#prod/servers/log/config";
import type { Progress } from "../support/progress.ts";
import { pause, wallMs } from "./ack-load.ts";

const sampleEveryMs = 1_000;
const pollMs = 20;
const restartMsMax = 120_000;
const mebibyte = 1_024 * 1_024;

export interface NodeMemory {
  readonly id: string;
  /** Peak heap size in the first and the second half of the run. */
  readonly firstHeapMiB: number;
  readonly secondHeapMiB: number;
  readonly residentMaxMiB: number;
}

export interface FillReport {
  readonly seconds: number;
  readonly perSecond: number;
  readonly mebibytesPerSecond: number;
  readonly nodes: readonly NodeMemory[];
}

interface Filling {
  readonly appends: number;
  readonly entryBytes: number;
  readonly inFlight: number;
}

/** Appends the given number of entries while sampling the nodes' memory. */
export async function fill(cluster: LogGroup, filling: Filling, progress: Progress): Promise<FillReport> {
  const { appends, entryBytes, inFlight } = filling;
  const client = new LogClient({ peers: cluster.peers, name: "soak", timeoutMs: 60_000 });
  const heaps = new Map<Server, number[]>(cluster.nodes.map((node) => [node, []]));
  let begun = 0;
  let done = 0;
  try {
    const payload = new Uint8Array(entryBytes).fill(67);
    await retry("the cluster", () => client.append(payload));
    const started = performance.now();
    const worker = async (): Promise<void> => {
      while (begun < appends) {
        begun += 1;
        await client.append(payload);
        done += 1;
      }
    };
    const workers = Promise.all(Array.from({ length: inFlight }, worker));
    progress.begin("appends", appends);
    while (done < appends) {
      await Promise.race([workers, pause(sampleEveryMs)]);
      for (const [node, samples] of heaps) samples.push(await heapOf(node));
      progress.step(done);
      await progress.yieldToEventLoop();
    }
    await workers;
    const seconds = (performance.now() - started) / 1_000;
    return {
      seconds: Math.round(seconds),
      perSecond: Math.round(appends / seconds),
      mebibytesPerSecond: Math.round((appends * entryBytes) / mebibyte / seconds),
      nodes: [...heaps].map(([node, samples]) => memoryReport(node, samples)),
    };
  } finally {
    await client.close();
  }
}

async function heapOf(node: Server): Promise<number> {
  try {
    return ((await node.metrics(5_000)).get("process_heap_used_bytes") ?? 0) / mebibyte;
  } catch {
    return 0; // Too busy to respond in time. Rely on the next sample.
  }
}

function memoryReport(node: Server, samples: readonly number[]): NodeMemory {
  const half = Math.floor(samples.length / 2);
  const most = (some: readonly number[]): number => Math.round(Math.max(0, ...some));
  return {
    id: node.id,
    firstHeapMiB: most(samples.slice(0, half)),
    secondHeapMiB: most(samples.slice(half)),
    residentMaxMiB: Math.round(memoryOf(node.pid)?.residentMaxMiB ?? 0),
  };
}

export interface RestartReport {
  readonly signal: NodeJS.Signals;
  /** From the start of the process until the log is open. */
  readonly recoveredMs: number;
  /** ... until /readyz reports that the node is ready. */
  readonly readyMs: number;
  /** ... until everything that is committed has reached its state machine. */
  readonly appliedMs: number;
  readonly residentMaxMiB: number;
}

async function aFollower(cluster: LogGroup): Promise<Server> {
  const leader = await cluster.leader();
  return cluster.nodes.find((candidate) => candidate !== leader) as Server;
}

export interface CorruptionReport {
  readonly found: number;
  readonly mended: number;
  /** Time from process start until the corruption was detected, and until it was repaired. */
  readonly foundMs: number;
  readonly mendedMs: number;
}

/**
 * Corrupts a record in the oldest segment of a stopped follower, and starts it. The follower must detect the
 * corruption and fetch the record again.
 */
export async function corruptAndRepair(cluster: LogGroup): Promise<CorruptionReport> {
  const node = await aFollower(cluster);
  await node.stop();
  const file = fs.openSync(path.join(node.data, groupDirectory, segmentName(0)), "r+");
  const byte = Buffer.alloc(1);
  fs.readSync(file, byte, 0, 1, mebibyte);
  fs.writeSync(file, Buffer.of((byte[0] ?? 0) ^ 1), 0, 1, mebibyte);
  fs.closeSync(file);
  const started = performance.now();
  node.spawn();
  const records = async (change: "found" | "mended"): Promise<number> =>
    (await node.metrics()).get(`quorumlog_damaged_records_total{group="default",change="${change}"}`) ?? 0;
  await until(async () => (await records("found")) > 0);
  const foundMs = Math.round(performance.now() - started);
  await until(async () => (await records("mended")) >= (await records("found")));
  const mendedMs = Math.round(performance.now() - started);
  return { found: await records("found"), mended: await records("mended"), foundMs, mendedMs };
}

/** Stops a follower with `signal` and restarts it. */
export async function restart(cluster: LogGroup, signal: NodeJS.Signals): Promise<RestartReport> {
  const leader = await cluster.leader();
  const node = await aFollower(cluster);
  node.signal(signal);
  await node.waitForExit();
  const logEnd = Buffer.byteLength(node.logFrom(0));
  const started = wallMs();
  node.spawn();
  const since = (): number => Math.round(wallMs() - started);
  await until(async () => (await fetch(`http://127.0.0.1:${node.httpPort}/readyz`)).status === 200);
  const readyMs = since();
  const last = (await leader.metrics()).get("quorumlog_commit_index") ?? 0;
  await until(async () => ((await node.metrics()).get("quorumlog_applied_index") ?? -1) >= last);
  const appliedMs = since();
  const line = /"time":"([^"]+)".*"kind":"recovered"/.exec(node.logFrom(logEnd));
  const recoveredMs = line === null ? readyMs : Math.round(Date.parse(line[1] ?? "") - started);
  const { residentMaxMiB = 0 } = memoryOf(node.pid) ?? {};
  return { signal, recoveredMs, readyMs, appliedMs, residentMaxMiB: Math.round(residentMaxMiB) };
}

async function until(holds: () => Promise<boolean>): Promise<void> {
  const end = performance.now() + restartMsMax;
  for (;;) {
    try {
      if (await holds()) return;
    } catch {
      // Not listening yet, or too busy to answer.
    }
    if (performance.now() > end) throw new Error(`not within ${restartMsMax} ms`);
    await pause(pollMs);
  }
}
