import { randomBytes } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { kibibyte, mebibyte } from "#core/base/units";
import { memoryOf } from "#harness/process-stats";
import type { Processes } from "#harness/servers/processes";
import { type StreamCluster, startStreamCluster } from "#harness/servers/stream-cluster";
import { StreamClient } from "#prod/clients/streams/stream-client";
import { formatDlsn } from "#prod/clients/streams/stream-input";
import type { Progress } from "../support/progress.ts";

export interface BackupSize {
  readonly streams: number;
  readonly mebibytes: number;
}

export const steps = ["backup", "incremental", "verify", "restore"] as const;

interface Cost {
  readonly seconds: number;
  readonly peakMiB: number;
}

export interface BackupReport extends BackupSize {
  readonly costs: Readonly<Record<(typeof steps)[number], Cost>>;
  readonly problems: readonly string[];
}

const recordBytesMax = 256 * kibibyte;
const streamsInFlightMax = 64;
const pollMs = 20;

/** Writes streams, backs them up, destroys the cluster, restores it, and reads every record. */
export async function measureBackup(
  processes: Processes,
  progress: Progress,
  size: BackupSize,
): Promise<BackupReport> {
  const records = new Records(processes, progress, size);
  const directory = processes.path("backup");
  const files = path.join(directory, "files");
  const problems: string[] = [];
  const expectRefusal = async (code: string, ...args: readonly string[]): Promise<void> => {
    const { stdout, stderr } = await processes.command(["quorumlog", ...args]);
    if (!stderr.includes(code)) problems.push(`${args[0]} did not fail with ${code}: ${stdout}${stderr}`);
  };

  const source = await startCluster(processes);
  await source.startProxy();
  await records.append(source, records.perStream);
  const backUp = ["backup", "--namespace", source.namespace, "--to", directory];
  const interrupted = processes.background(["quorumlog", ...backUp]);
  while (interrupted.isRunning && !(fs.existsSync(files) && fs.readdirSync(files).length > 1)) await pause(1);
  await interrupted.kill();
  await expectRefusal("incomplete-backup", "backup", "--verify", directory);
  const backup = await costOf(processes, backUp);
  await records.append(source, 1);
  const incremental = await costOf(processes, backUp);
  const verify = await costOf(processes, ["backup", "--verify", directory]);

  for (const server of processes.servers) await server.end();
  for (const { data } of processes.servers) fs.rmSync(data, { recursive: true, force: true });
  const target = await startCluster(processes);
  const restoreAll = ["restore", "--from", directory, "--metadata", target.cluster.zkServers];
  const victim = path.join(files, fs.readdirSync(files).find((name) => name.includes(".ledger-")) ?? "");
  flipBit(victim);
  await expectRefusal("corrupt-backup", ...restoreAll);
  flipBit(victim);
  const restore = await costOf(processes, restoreAll);
  await target.startProxy();
  await records.append(target, 1);
  problems.push(...(await records.differences(target)));
  return { ...size, costs: { backup, incremental, verify, restore }, problems };
}

async function startCluster(processes: Processes): Promise<StreamCluster> {
  const cluster = await startStreamCluster(processes);
  for (let n = 0; n < 3; n++) await cluster.startBookie();
  return cluster;
}

async function costOf(processes: Processes, args: readonly string[]): Promise<Cost> {
  const startedAt = performance.now();
  const command = processes.background(["quorumlog", ...args]);
  let peakMiB = 0;
  for (; command.isRunning; await pause(pollMs))
    peakMiB = Math.max(peakMiB, memoryOf(command.pid)?.residentMaxMiB ?? 0);
  if ((await command.waitForExit()) !== 0) throw command.exitError();
  return { seconds: Math.round((performance.now() - startedAt) / 100) / 10, peakMiB };
}

function flipBit(file: string): void {
  const descriptor = fs.openSync(file, "r+");
  const [byte, position] = [Buffer.alloc(1), Math.floor(fs.fstatSync(descriptor).size / 2)];
  fs.readSync(descriptor, byte, 0, 1, position);
  fs.writeSync(descriptor, Buffer.of(byte.readUint8() ^ 1), 0, 1, position);
  fs.closeSync(descriptor);
}

/** The records of all streams, and the positions at which they were acknowledged. */
class Records {
  readonly perStream: number;
  private readonly processes: Processes;
  private readonly progress: Progress;
  private readonly positions: readonly string[][];
  private readonly filler: Buffer;

  constructor(processes: Processes, progress: Progress, { streams, mebibytes }: BackupSize) {
    const bytes = Math.ceil((mebibytes * mebibyte) / streams);
    this.processes = processes;
    this.progress = progress;
    this.perStream = Math.ceil(bytes / recordBytesMax);
    this.filler = randomBytes(Math.ceil(bytes / this.perStream));
    this.positions = Array.from({ length: streams }, () => []);
  }

  private dataOf(stream: string, n: number): Buffer {
    return Buffer.concat([Buffer.from(`${stream}#${n}`), this.filler]);
  }

  append(cluster: StreamCluster, count: number): Promise<void> {
    return this.forEachStream("writing streams", cluster, async (client, stream, positions) => {
      if (positions.length === 0) await client.create(stream);
      for (let n = 0; n < count; n++)
        positions.push(formatDlsn(await client.append(stream, this.dataOf(stream, positions.length))));
    });
  }

  async differences(cluster: StreamCluster): Promise<readonly string[]> {
    const wrong: string[] = [];
    await this.forEachStream("reading streams", cluster, async (client, stream, positions) => {
      const found: string[] = [];
      for await (const { dlsn, data } of client.tail(stream, { follow: false }))
        found.push(this.dataOf(stream, found.length).equals(data) ? formatDlsn(dlsn) : "other data");
      if (found.join() !== positions.join()) wrong.push(stream);
    });
    return wrong.length === 0
      ? []
      : [`${wrong.length} streams differ after the restore, such as ${wrong[0]}`];
  }

  private async forEachStream(
    what: string,
    { namespace }: StreamCluster,
    visit: (client: StreamClient, stream: string, positions: string[]) => Promise<void>,
  ): Promise<void> {
    const client = new StreamClient({ namespace, timeoutMs: 120_000 });
    this.processes.onStop(() => client.close());
    this.progress.begin(what, this.positions.length);
    const queue = this.positions.entries();
    const work = async (): Promise<void> => {
      for (const [n, positions] of queue) {
        await visit(client, `s${n}`, positions);
        if (this.progress.step(n)) await this.progress.yieldToEventLoop();
      }
    };
    await Promise.all(Array.from({ length: streamsInFlightMax }, work));
    await client.close();
  }
}
