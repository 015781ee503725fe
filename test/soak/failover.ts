import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { quantile } from "#harness/figures";
import { startLogGroup } from "#harness/servers/log-group";
import { Processes } from "#harness/servers/processes";
import { FailoverRun } from "./nodes/failover-run.ts";
import type { Failover } from "./nodes/timeline.ts";
import {
  integerOption,
  type Soak,
  type SoakContext,
  type SoakFailure,
  type SoakResult,
} from "./support/soak.ts";

/** Limits for the time to the next acknowledged append, in milliseconds. */
const limits = { kill: { median: 400, max: 1_500 }, stop: { median: 1_000, max: 2_000 } };
const long = { kills: 50, stops: 20, seconds: 600 };
const short = { kills: 3, stops: 2, seconds: 5 };

export const soak: Soak = {
  summary:
    "Kills and pauses the leader under load: the next append is acknowledged within the limits, and no election occurs without a fault.",
  usage: "[--kills N] [--stops N] [--seconds N] [--in-flight N]",
  optionHelp: [
    `--kills N          times to kill the leader (${long.kills}; --short ${short.kills}), at least 0`,
    `--stops N          times to pause the leader with SIGSTOP (${long.stops}; --short ${short.stops}), at least 0`,
    `--seconds N        fault-free period in which no election may occur (${long.seconds}; --short ${short.seconds}), at least 0`,
    "--in-flight N      appends in flight (64), at least 1",
  ],
  run,
};

async function run({ values, short: brief, progress, onStop }: SoakContext): Promise<SoakResult> {
  const usual = brief ? short : long;
  const kills = integerOption(values, "kills", usual.kills);
  const stops = integerOption(values, "stops", usual.stops);
  const seconds = integerOption(values, "seconds", usual.seconds);
  const inFlight = integerOption(values, "in-flight", 64, 1);
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-failover-"));
  const cluster = await startLogGroup(new Processes(directory));
  const test = new FailoverRun(cluster, { inFlight, progress });
  onStop(() => void Promise.all([cluster.stop(), test.end()]));
  try {
    await test.begin();
    const killed = await test.repeat("SIGKILL of the leader", kills, () => test.killLeader());
    const stopped = await test.repeat("SIGSTOP of the leader", stops, () => test.stopLeader());
    // Run this last: it makes the log long, which would slow down the restarts.
    const quiet = await test.quiet(seconds);
    const faults = Object.fromEntries(test.load.faults);
    const failures = [
      ...exceeded("SIGKILL", killed, limits.kill),
      ...exceeded("SIGSTOP", stopped, limits.stop),
      ...(quiet.elections > 0
        ? [failure(`${quiet.elections} changes of role in ${seconds} s without a fault`, { ...quiet })]
        : []),
    ];
    return {
      title: "From a fault of the leader to the next acknowledged append, in milliseconds",
      columns: ["fault", "times", "median", "p90", "max", "detect", "elect", "commit", "client"],
      rows: [row("SIGKILL", killed), row("SIGSTOP", stopped)],
      notes: [
        "detect, elect, commit, client: medians of the parts. Limits: SIGKILL median 400, max 1,500; SIGSTOP median 1,000, max 2,000.",
        `Without a fault: ${seconds} s at ${inFlight} in flight, ${quiet.perSecond}/s, ${quiet.elections} changes of role, ${Math.round(quiet.gapMaxMs)} ms at most between two acknowledgements.`,
        `Failed appends: ${JSON.stringify(faults)}.`,
      ],
      figures: { inFlight, quiet, killed, stopped, faults },
      failures,
    };
  } finally {
    await test.end();
    await cluster.stop();
    fs.rmSync(directory, { recursive: true, force: true });
  }
}

function sorted(all: readonly Failover[], part: keyof Failover): number[] {
  return all.map((failover) => failover[part]).sort((a, b) => a - b);
}

function row(name: string, all: readonly Failover[]): (string | number)[] {
  const of = (part: keyof Failover, share: number): number => quantile(sorted(all, part), share);
  const parts = (["detect", "elect", "commit", "client"] as const).map((part) => of(part, 0.5));
  return [name, all.length, of("total", 0.5), of("total", 0.9), of("total", 1), ...parts];
}

function exceeded(
  name: string,
  all: readonly Failover[],
  limit: { median: number; max: number },
): SoakFailure[] {
  const totals = sorted(all, "total");
  const median = quantile(totals, 0.5);
  const failures: SoakFailure[] = [];
  if (median > limit.median)
    failures.push(failure(`${name}: median ${median} ms, the limit is ${limit.median}`));
  const slow = all.filter(({ total }) => total > limit.max);
  if (slow.length > 0) failures.push(failure(`${name}: ${slow.length} above ${limit.max} ms`, { slow }));
  return failures;
}

function failure(what: string, details: Record<string, unknown> = {}): SoakFailure {
  return { what, replay: "npm run soak -- failover", details };
}
