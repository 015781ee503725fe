import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { parseArgs } from "node:util";
import { numbers } from "./append/options.ts";
import type { LedgerLoad, RunningLedgers } from "./ledger/systems.ts";
import { ApacheLedgers, QuorumlogLedgers } from "./ledger/systems.ts";
import { apacheOption, command } from "./support/command.ts";
import { missingJava } from "./support/java.ts";
import { table } from "./support/table.ts";

const gibibyte = 1_024 ** 3;
const usage = `Usage: npm run bench -- ledger [options]

Writes entries to a ledger on three bookies of this machine and reads them back, and then the same with Apache BookKeeper.
Each entry goes to all three and is acknowledged once two have synced it.

  --bytes N        size of an entry (1024)
  --in-flight N,N  appends in flight (1,256)
  --seconds N      duration of each load, after a five-second warm-up (10)
  --alone          skip Apache BookKeeper
  --fill GIB       instead, write this much, read it back, and report each bookie's peak memory`;

/** `npm run bench -- ledger`. @returns the exit code. */
export function benchmark(args: readonly string[]): Promise<number> {
  return command({ name: "ledger", usage, args }, () => measure(args));
}

async function measure(args: readonly string[]): Promise<number> {
  const { values } = parseArgs({
    args: [...args],
    options: {
      bytes: { type: "string", default: "1024" },
      "in-flight": { type: "string", default: "1,256" },
      seconds: { type: "string", default: "10" },
      alone: { type: "boolean", default: false },
      apache: apacheOption,
      fill: { type: "string" },
    },
  });
  const [bytes = 0] = numbers("bytes", values.bytes);
  const [seconds = 0] = numbers("seconds", values.seconds);
  if (values.fill !== undefined) {
    await fill(numbers("fill", values.fill)[0] ?? 0, bytes);
    return 0;
  }
  const loads = numbers("in-flight", values["in-flight"]).map((inFlight) => ({ inFlight, bytes, seconds }));
  await run(loads, values.alone);
  return 0;
}

async function run(loads: readonly LedgerLoad[], alone: boolean): Promise<void> {
  const rows = [["system", "in flight", "acknowledged/s", "p50 ms", "p99 ms", "read/s", "random reads/s"]];
  const measure = async (system: RunningLedgers): Promise<void> => {
    try {
      for (const load of loads) {
        const { perSecond, p50Ms, p99Ms, readsPerSecond, randomReadsPerSecond } = await system.load(load);
        const figures = [load.inFlight, perSecond, p50Ms, p99Ms, readsPerSecond, randomReadsPerSecond];
        rows.push([system.name, ...figures.map(String)]);
      }
    } finally {
      await system.stop();
    }
  };
  await measure(await QuorumlogLedgers.start());
  const missing = alone ? "--alone" : missingJava();
  if (missing !== undefined) process.stderr.write(`!! SKIPPED: Apache BookKeeper: ${missing}\n`);
  else {
    const directory = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-bench-"));
    try {
      await measure(await ApacheLedgers.start(directory));
    } finally {
      fs.rmSync(directory, { recursive: true, force: true });
    }
  }
  process.stdout.write(`${table(rows, (_, column) => column > 0).join("\n")}\n`);
}

async function fill(gib: number, entryBytes: number): Promise<void> {
  const ledgers = await QuorumlogLedgers.start();
  try {
    const memory = await ledgers.fill(gib * gibibyte, entryBytes);
    process.stdout.write(
      `${gib} GiB written and read back; memory of the bookies: ${memory.join(", ")} MiB\n`,
    );
  } finally {
    await ledgers.stop();
  }
}
