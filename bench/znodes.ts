import { execFile } from "node:child_process";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { parseArgs, promisify } from "node:util";
import { mebibyte } from "#core/base/units";
import { cpuSecondsOf, memoryOf } from "#harness/process-stats";
import { retry } from "#harness/processes";
import { table } from "#harness/table";
import { createsPerMulti, LargeTree } from "./metadata/large-tree.ts";
import {
  apacheRelease,
  apacheVersion,
  type MetadataSystem,
  quorumlog,
  type RunningSystem,
  startSystem,
} from "./metadata/systems.ts";
import type { ProbeReport } from "./metadata/turn-probe.ts";

const usage = `Usage: npm run bench -- znodes [options]

Loads a large tree into our metadata server and into Apache ZooKeeper, one after the other. Then it lists a wide directory,
kills the servers with SIGKILL and restarts them. An ensemble also refills a server whose data was deleted. Needs Linux.

  --count N          znodes (1000000)
  --bytes N          data of each, up to 1000 (100)
  --servers N        1 or 3 (1)
  --apache-heap N    Apache's maximum heap in MiB (1000, as in its start script)
  --alone            without Apache ZooKeeper
  --dir DIR          data directory (the system's temporary directory)
  --json             one JSON object instead of the table`;

const exitUsage = 64;
/** Apache's default is a snapshot per 100,000 transactions. This keeps it at one per 100,000 creates. */
const apacheLines = [`snapCount=${100_000 / createsPerMulti}`];
const listings = 20;

/** One step on one system. Of an ensemble, each figure is that of the server with the highest. */
interface Row extends Partial<Omit<ProbeReport, "liveBytes">> {
  readonly system: string;
  readonly step: string;
  readonly seconds: number;
  readonly cpuSeconds: number;
  readonly residentMiB: number;
  readonly residentMaxMiB: number;
  readonly liveMiB: number;
}

interface Subject {
  readonly system: MetadataSystem;
  readonly lines: readonly string[];
  /** The directory within its dataDir that has the data. */
  readonly files: string;
  probe(pid: number): Promise<Partial<ProbeReport>>;
}

function parseOptions(args: readonly string[]) {
  const text = (fallback: string) => ({ type: "string", default: fallback }) as const;
  const flag = { type: "boolean", default: false } as const;
  const numbers = {
    count: text("1000000"),
    bytes: text("100"),
    servers: text("1"),
    "apache-heap": text("1000"),
  };
  const options = { ...numbers, dir: text(os.tmpdir()), alone: flag, json: flag };
  const { values } = parseArgs({ args: [...args], options });
  const whole = (name: keyof typeof numbers, min: number, max: number): number => {
    const value = /^\d+$/.test(values[name]) ? Number(values[name]) : -1;
    if (value < min || value > max) throw new Error(`--${name} must be a whole number from ${min} to ${max}`);
    return value;
  };
  if (values.servers !== "1" && values.servers !== "3") throw new Error("--servers must be 1 or 3");
  const [count, bytes, heapMiB] = [
    whole("count", 1, 1e8),
    whole("bytes", 0, 1_000),
    whole("apache-heap", 64, 1e6),
  ];
  return { ...values, count, bytes, heapMiB, servers: Number(values.servers) };
}

/** `npm run bench -- znodes`. @returns the exit code. */
export async function benchmark(args: readonly string[]): Promise<number> {
  if (args.includes("--help") || args.includes("-h")) {
    process.stdout.write(`${usage}\n`);
    return 0;
  }
  let options: ReturnType<typeof parseOptions>;
  try {
    options = parseOptions(args);
  } catch (error) {
    process.stderr.write(`bench znodes: ${(error as Error).message}\n${usage}\n`);
    return exitUsage;
  }
  const { count, bytes, servers } = options;
  const root = fs.mkdtempSync(path.join(options.dir, "quorumlog-bench-"));
  process.once("exit", () => fs.rmSync(root, { recursive: true, force: true, maxRetries: 5 }));
  const other = apache(options.heapMiB);
  const missing = options.alone ? "--alone" : other.system.missing();
  if (missing !== undefined) process.stderr.write(`!! SKIPPED: ${other.system.name}: ${missing}\n`);
  const rows: Row[] = [];
  for (const subject of missing === undefined ? [ours(root), other] : [ours(root)])
    rows.push(
      ...(await measure(subject, new LargeTree(count, bytes), path.join(root, subject.files), servers)),
    );
  const title = `${count} znodes of ${bytes} bytes on ${servers} server(s)`;
  process.stdout.write(
    `${options.json ? JSON.stringify({ count, bytes, servers, rows }) : `${title}\n${formatRows(rows)}`}\n`,
  );
  return 0;
}

function ours(directory: string): Subject {
  const probe = new URL(`metadata/turn-probe.js?${new URLSearchParams({ directory })}`, import.meta.url);
  return {
    system: { ...quorumlog, args: async () => ["--import", probe.href, ...(await quorumlog.args())] },
    lines: [],
    files: "quorumlog",
    probe: async (pid) => {
      const file = path.join(directory, `${pid}.json`);
      fs.rmSync(file, { force: true });
      process.kill(pid, "SIGUSR2");
      return JSON.parse(await retry("the probe's report", () => fs.promises.readFile(file, "utf8")));
    },
  };
}

function apache(heapMiB: number): Subject {
  return {
    system: apacheRelease(apacheVersion, [`-Xmx${heapMiB}m`]),
    lines: apacheLines,
    files: "version-2",
    probe: async (pid) => {
      // The histogram counts the objects that survive a full collection.
      const { stdout } = await promisify(execFile)("jcmd", [`${pid}`, "GC.class_histogram"], {
        maxBuffer: 16 * mebibyte,
      });
      return { liveBytes: Number(/^Total\s+\d+\s+(\d+)/m.exec(stdout)?.[1]) };
    },
  };
}

async function measure(
  subject: Subject,
  tree: LargeTree,
  directory: string,
  servers: number,
): Promise<Row[]> {
  const { system, lines, files } = subject;
  const start = (): Promise<RunningSystem> => startSystem(system, directory, servers, lines);
  let running = await start();
  const rows: Row[] = [];
  const step = async (name: string, run: () => Promise<void>): Promise<void> => {
    process.stderr.write(`${system.name}: ${name}\n`);
    const cpuBefore = new Map(running.pids.map((pid) => [pid, cpuSecondsOf(pid)]));
    const begun = performance.now();
    await run();
    const seconds = (performance.now() - begun) / 1_000;
    const { pids } = running;
    // These come first, because the probe's collection changes them.
    const cpuSeconds = Math.max(...pids.map((pid) => (cpuSecondsOf(pid) ?? 0) - (cpuBefore.get(pid) ?? 0)));
    const memory = highestOf(pids.map((pid) => memoryOf(pid) ?? { residentMiB: 0, residentMaxMiB: 0 }));
    const { liveBytes = 0, ...turns } = highestOf(await Promise.all(pids.map(subject.probe)));
    rows.push({
      system: system.name,
      step: name,
      seconds,
      cpuSeconds,
      ...memory,
      liveMiB: liveBytes / mebibyte,
      ...turns,
    });
  };
  const restart = async (): Promise<void> => {
    running = await start();
    for (const port of running.ports) await tree.readLast(port);
  };
  try {
    await step("load", () => tree.load(running.port));
    await step(`list ${tree.wideChildren} and count all, ${listings} times`, () =>
      tree.list(running.port, listings),
    );
    await running.stop();
    await step("restart after SIGKILL", restart);
    if (servers > 1) {
      await running.stop();
      fs.rmSync(path.join(running.dataDir, files), { recursive: true });
      await step("restart, and refill one server", restart);
    }
    for (const port of running.ports) await tree.list(port, 1);
    return rows;
  } finally {
    await running.stop();
  }
}

function highestOf<T extends object>(all: readonly T[]): T {
  const keys = Object.keys(all[0] ?? {}) as (keyof T)[];
  return Object.fromEntries(keys.map((key) => [key, Math.max(...all.map((one) => Number(one[key])))])) as T;
}

function formatRows(rows: readonly Row[]): string {
  const head = [
    "system",
    "step",
    "s",
    "CPU s",
    "RSS MiB",
    "peak MiB",
    "live MiB",
    "longest turn ms",
    "(CPU ms)",
    "full GC ms",
  ];
  const cells = rows.map((row) => [
    row.system,
    row.step,
    ...[row.seconds, row.cpuSeconds].map((value) => value.toFixed(1)),
    ...[row.residentMiB, row.residentMaxMiB, row.liveMiB, row.turnMs, row.turnCpuMs, row.collectionMs].map(
      (value) => value?.toFixed(0) ?? "-",
    ),
  ]);
  return table([head, ...cells], (_, column) => column > 1).join("\n");
}
