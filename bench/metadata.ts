import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { drive } from "./append/drive.ts";
import type { BenchOperation } from "./metadata/operations.ts";
import { LoadClient, operationNames } from "./metadata/operations.ts";
import type { MetadataBenchOptions } from "./metadata/options.ts";
import { parseOptions, usage } from "./metadata/options.ts";
import type { MetadataReport, MetadataRow } from "./metadata/report.ts";
import { textOf } from "./metadata/report.ts";
import type { RunningSystem } from "./metadata/systems.ts";
import { apacheZookeeper, quorumlog, startSystem } from "./metadata/systems.ts";
import { probeDisk } from "./support/disk-probe.ts";
import { round } from "./support/figures.ts";
import { retry } from "./support/processes.ts";

const exitUsage = 64;
/** JIT warm-up for each operation on each system, before measurement starts. */
const warmUp = { inFlight: 100, secondsMax: 2 };

/** `npm run bench -- metadata`. @returns the exit code. */
export async function benchmark(args: readonly string[]): Promise<number> {
  if (args.includes("--help") || args.includes("-h")) {
    process.stdout.write(`${usage}\n`);
    return 0;
  }
  let options: MetadataBenchOptions;
  try {
    options = parseOptions(args);
  } catch (error) {
    process.stderr.write(`bench metadata: ${(error as Error).message}\n${usage}\n`);
    return exitUsage;
  }
  const root = fs.mkdtempSync(path.join(options.directory, "quorumlog-bench-"));
  const clean = (): void => fs.rmSync(root, { recursive: true, force: true });
  // Ctrl-C exits the process without running finally blocks.
  process.once("exit", clean);
  try {
    const report = await run(options, root);
    process.stdout.write(options.json ? `${JSON.stringify(report)}\n` : textOf(report));
    return 0;
  } finally {
    clean();
  }
}

async function run(options: MetadataBenchOptions, root: string): Promise<MetadataReport> {
  const loadBefore = round(os.loadavg()[0] ?? 0);
  const disk = await probeDisk(root);
  const missing = options.alone ? "--alone" : apacheZookeeper.missing();
  const leftOut: string[] = [];
  const skip = (what: string): void => {
    leftOut.push(what);
    process.stderr.write(`!! SKIPPED: ${what}\n`);
  };
  if (missing !== undefined) skip(`${apacheZookeeper.name}: ${missing}`);
  const systems = missing === undefined ? [quorumlog, apacheZookeeper] : [quorumlog];
  const rows: MetadataRow[] = [];
  for (const servers of options.servers) {
    const running: RunningSystem[] = [];
    try {
      for (const system of systems) {
        const directory = path.join(root, `${servers}-${systems.indexOf(system)}`);
        running.push(await startSystem(system, directory, servers));
      }
      rows.push(...(await measure(options, servers, running, skip)));
    } finally {
      await Promise.all(running.map((system) => system.stop()));
    }
  }
  const { bytes } = options;
  return { bytes, disk, processors: os.cpus().length, loadBefore, rows, leftOut };
}

/** The systems alternate for each load, so that other activity on the machine affects both equally. */
async function measure(
  { bytes, inFlight, seconds }: MetadataBenchOptions,
  servers: number,
  running: readonly RunningSystem[],
  skip: (what: string) => void,
): Promise<MetadataRow[]> {
  const rows: MetadataRow[] = [];
  const data = new Uint8Array(bytes).fill(65);
  const clients = await Promise.all(running.map(({ port }) => LoadClient.open(port, data)));
  /** @returns undefined if the connection failed, for example after a leader election on a busy machine. */
  const load = async (at: number, operation: BenchOperation, count: number, time: number) => {
    const { name, port, pids } = running[at] as RunningSystem;
    const append = (payload: Uint8Array): Promise<void> =>
      (clients[at] as LoadClient).run(operation, payload);
    try {
      return await drive({ pids, append }, { bytes, inFlight: count, seconds: time });
    } catch (error) {
      skip(`${name}, ${servers} servers, ${operation}, ${count} in flight: ${(error as Error).message}`);
      clients[at] = await retry(name, () => LoadClient.open(port, data));
      return undefined;
    }
  };
  for (const operation of operationNames) {
    for (const at of running.keys())
      await load(at, operation, warmUp.inFlight, Math.min(seconds, warmUp.secondsMax));
    for (const count of inFlight) {
      for (const [at, { name }] of running.entries()) {
        if (process.stderr.isTTY)
          process.stderr.write(`\r\u001b[2K${servers} servers: ${operation}, ${count} in flight, ${name}`);
        const timed = await load(at, operation, count, seconds);
        if (timed !== undefined) rows.push({ servers, operation, inFlight: count, system: name, ...timed });
      }
    }
  }
  if (process.stderr.isTTY) process.stderr.write("\r\u001b[2K");
  await Promise.all(clients.map((asker) => asker.close()));
  return rows;
}
