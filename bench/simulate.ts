import * as os from "node:os";
import { parseArgs } from "node:util";
import { median, round } from "#harness/figures";
import { table } from "#harness/table";
import { findPostgres } from "#simulate/databases/postgres-installation";
import { realRate, restartMs, simulatedRate, tutorialSeconds } from "./simulate/measurements.ts";
import { transfersBugSeconds, transfersSeedCost } from "./simulate/transfers.ts";

const exitUsage = 64;
const usage = `Usage: npm run bench -- simulate [--rounds N] [--short] [--json]

Measures quorumlog/simulate beside the same service in real processes. It needs Linux.
  --rounds N  repeat each measurement and report the median (default: 3)
  --short     a twentieth of the work, to check that the benchmark runs
  --json      print one JSON object`;

const flags = {
  rounds: { type: "string", default: "3" },
  short: { type: "boolean", default: false },
  json: { type: "boolean", default: false },
  help: { type: "boolean", short: "h", default: false },
} as const;

function parseOptions(args: readonly string[]) {
  const { values } = parseArgs({ args: [...args], options: flags });
  if (!/^[1-9]\d?$/.test(values.rounds)) throw new Error("--rounds must be a whole number from 1 to 99");
  return { ...values, rounds: Number(values.rounds) };
}

/** `npm run bench -- simulate`. @returns the exit code. */
export async function benchmark(args: readonly string[]): Promise<number> {
  let options: ReturnType<typeof parseOptions>;
  try {
    options = parseOptions(args);
  } catch (error) {
    process.stderr.write(`bench simulate: ${(error as Error).message}\n${usage}\n`);
    return exitUsage;
  }
  if (options.help) {
    process.stdout.write(`${usage}\n`);
    return 0;
  }
  const [restarts, requests] = options.short ? [10, 500] : [200, 10_000];
  const measurements: (readonly [name: string, unit: string, measure: () => Promise<number>])[] = [
    ["restart and one request", "ms of CPU", () => restartMs(restarts)],
    ["fetch, simulated", "requests per CPU-second", () => simulatedRate("fetch", requests)],
    ["fetch, real", "requests per CPU-second", () => realRate("fetch", requests)],
    ["node:http, simulated", "requests per CPU-second", () => simulatedRate("http", requests)],
    ["node:http, real", "requests per CPU-second", () => realRate("http", requests)],
    ["tutorial: find and shrink", "s", tutorialSeconds],
  ];
  if (!process.env["QUORUMLOG_POSTGRES_BIN"] && findPostgres() === undefined)
    process.stderr.write("Skipping the PostgreSQL tutorial, because no server is installed.\n");
  else {
    measurements.push([
      "PostgreSQL tutorial: one seed",
      "s of CPU",
      () => transfersSeedCost(options.short ? 1 : 20),
    ]);
    for (const bug of options.short ? [] : (["lost update", "repeated payment"] as const))
      measurements.push([
        `PostgreSQL tutorial: find and shrink the ${bug}`,
        "s",
        () => transfersBugSeconds(bug),
      ]);
  }
  const [load = 0] = os.loadavg();
  const rows = measurements.map(([name, unit, measure]) => ({
    name,
    unit,
    measure,
    samples: [] as number[],
  }));
  // Interleaved, so that other activity on the machine affects all of them equally.
  for (let n = 1; n <= options.rounds; n++) {
    if (process.stderr.isTTY) process.stderr.write(`round ${n} of ${options.rounds}\n`);
    for (const { measure, samples } of rows) samples.push(round(await measure()));
  }
  const results = rows.map(({ name, unit, samples }) => ({ name, unit, median: median(samples), samples }));
  const machine = { node: process.version, cores: os.availableParallelism(), load };
  const figure = (value: number): string => value.toFixed(value < 100 ? 1 : 0);
  const lines = table(
    [
      ["measurement", "median", "unit", "rounds"],
      ...results.map((row) => [row.name, figure(row.median), row.unit, row.samples.map(figure).join(" ")]),
    ],
    (_, column) => column === 1,
  );
  const text = [`Node.js ${machine.node}, ${machine.cores} cores, load ${load} at the start`, "", ...lines];
  process.stdout.write(`${options.json ? JSON.stringify({ machine, results }) : text.join("\n")}\n`);
  return 0;
}
