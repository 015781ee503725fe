import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { parseArgs } from "node:util";
import { numbers } from "./append/options.ts";
import type { RunningStreams, StreamLoad } from "./stream/systems.ts";
import { ApacheStreams, JetStreams, QuorumlogStreams } from "./stream/systems.ts";
import { apacheOption, command } from "./support/command.ts";
import { missingJava } from "./support/java.ts";
import { isInstalled } from "./support/processes.ts";
import { table } from "./support/table.ts";

const quietRecords = 100;
const systems = ["quorumlog", "distributedlog", "jetstream"];
const usage = `Usage: npm run bench -- stream [options]

Writes 1 KiB records to streams on three local bookies, then to Apache DistributedLog on Apache's servers and to NATS
JetStream, if they are installed. A system that fails or times out is skipped.

  --streams N,N    streams written concurrently (1,100)
  --in-flight N    records in flight over all streams (500)
  --seconds N      duration of each load (15); the JVM needs most of it to warm up
  --only NAME,...  any of quorumlog, distributedlog and jetstream
  --alone          without the others`;

/** `npm run bench -- stream`. @returns the exit code. */
export function benchmark(args: readonly string[]): Promise<number> {
  return command({ name: "stream", usage, args }, () => measure(args));
}

async function measure(args: readonly string[]): Promise<number> {
  const { values } = parseArgs({
    args: [...args],
    options: {
      streams: { type: "string", default: "1,100" },
      "in-flight": { type: "string", default: "500" },
      seconds: { type: "string", default: "15" },
      alone: { type: "boolean", default: false },
      only: { type: "string", default: systems.join(",") },
      apache: apacheOption,
    },
  });
  const [inFlight = 0] = numbers("in-flight", values["in-flight"]);
  const [seconds = 0] = numbers("seconds", values.seconds);
  const only = values.alone ? ["quorumlog"] : values.only.split(",");
  if (!only.every((one) => systems.includes(one))) throw new Error(`--only takes ${systems.join(", ")}`);
  const loads = numbers("streams", values.streams).map((streams) => {
    return { streams, inFlight, seconds, bytes: 1_024 };
  });
  await run(loads, only);
  return 0;
}

async function run(loads: readonly StreamLoad[], only: readonly string[]): Promise<void> {
  const rows = [["system", "streams", "acknowledged/s", "p50 ms", "p99 ms"]];
  let delay: string | undefined;
  const part = async (
    name: string,
    missing: string | undefined,
    start: (directory: string) => Promise<RunningStreams>,
  ): Promise<void> => {
    if (!only.includes(name)) return;
    if (missing !== undefined) return void process.stderr.write(`!! SKIPPED: ${name}: ${missing}\n`);
    const directory = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-bench-"));
    try {
      const system = await start(directory);
      try {
        for (const load of loads) rows.push(await measured(system, load));
        if (system instanceof QuorumlogStreams) delay = delayText(await system.delay(quietRecords));
      } finally {
        await system.stop();
      }
    } catch (error) {
      process.stderr.write(`!! SKIPPED: ${name}: ${(error as Error).message}\n`);
    } finally {
      fs.rmSync(directory, { recursive: true, force: true });
    }
  };
  await part("quorumlog", undefined, () => QuorumlogStreams.start());
  await part("distributedlog", missingJava(), (directory) => ApacheStreams.start(directory));
  const lacksNats = isInstalled("nats-server") ? undefined : "nats-server is not installed";
  await part("jetstream", lacksNats, async (directory) => new JetStreams(directory));
  const right = (_: string, column: number): boolean => column > 0;
  process.stdout.write(`${table(rows, right).join("\n")}\n`);
  if (delay !== undefined) process.stdout.write(delay);
}

async function measured(system: RunningStreams, load: StreamLoad): Promise<string[]> {
  const { perSecond, p50Ms, p99Ms } = await system.load(load);
  const row = [system.name, ...[load.streams, perSecond, p50Ms, p99Ms].map(String)];
  process.stderr.write(`${row.join(", ")}\n`);
  return row;
}

function delayText({ p50Ms, p99Ms }: { readonly p50Ms: number; readonly p99Ms: number }): string {
  return `From a write to its reader, on a quiet stream: p50 ${p50Ms} ms, p99 ${p99Ms} ms\n`;
}
