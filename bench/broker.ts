import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { parseArgs } from "node:util";
import { numbers } from "./append/options.ts";
import type { RunningBrokers } from "./broker/systems.ts";
import { startApache, startQuorumlog } from "./broker/systems.ts";
import type { Load } from "./peers/peer.ts";
import { ApacheRocketMq } from "./peers/rocketmq.ts";
import { apacheOption, command } from "./support/command.ts";
import { missingJava } from "./support/java.ts";
import { table } from "./support/table.ts";

const exitUnavailable = 69;
const usage = `Usage: npm run bench -- broker [options]

Sends 1 KiB messages with Apache's Java producer to three local brokers, then to Apache RocketMQ in DLedger mode.
quorumlog acknowledges after a majority has synced; Apache RocketMQ acknowledges before syncing.

  --in-flight N,N  messages in flight (256)
  --seconds N      duration of each load (12)
  --alone          without Apache's brokers`;

/** `npm run bench -- broker`. @returns the exit code. */
export function benchmark(args: readonly string[]): Promise<number> {
  return command({ name: "broker", usage, args }, () => measure(args));
}

async function measure(args: readonly string[]): Promise<number> {
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-bench-"));
  try {
    const { values } = parseArgs({
      args: [...args],
      options: {
        "in-flight": { type: "string", default: "256" },
        seconds: { type: "string", default: "12" },
        alone: { type: "boolean", default: false },
        apache: apacheOption,
      },
    });
    const [seconds = 0] = numbers("seconds", values.seconds);
    const loads = numbers("in-flight", values["in-flight"]).map((inFlight) => ({
      inFlight,
      seconds,
      bytes: 1_024,
    }));
    const missing = missingJava();
    if (missing !== undefined) {
      process.stderr.write(`bench broker: cannot run Apache's producer: ${missing}\n`);
      return exitUnavailable;
    }
    const apache = await ApacheRocketMq.open(directory);
    const starts = [() => startQuorumlog(directory), ...(values.alone ? [] : [() => startApache(apache)])];
    await run(apache, loads, starts);
    return 0;
  } finally {
    fs.rmSync(directory, { recursive: true, force: true });
  }
}

async function run(
  apache: ApacheRocketMq,
  loads: readonly Load[],
  starts: readonly (() => Promise<RunningBrokers>)[],
): Promise<void> {
  const rows = [["system", "in flight", "acknowledged/s", "p50 ms", "p99 ms"]];
  for (const start of starts) {
    const brokers = await start();
    try {
      for (const load of loads) {
        const { acked_per_s, p50_ms, p99_ms } = await apache.load(brokers.nameService, load);
        rows.push([brokers.name, ...[load.inFlight, acked_per_s, p50_ms, p99_ms].map(String)]);
      }
    } finally {
      await brokers.stop();
    }
  }
  process.stdout.write(`${table(rows, (_, column) => column > 0).join("\n")}\n`);
}
