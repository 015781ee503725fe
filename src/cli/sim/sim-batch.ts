import { performance } from "node:perf_hooks";
import { ProgressLine } from "../../prod/platform/process/progress-line.ts";
import { tuneGarbageCollection } from "../../prod/runtime/lifecycle/garbage-collection.ts";
import type { RunResult } from "../../sim/engine/scenario.ts";
import type { Interrupt } from "../command/interrupt.ts";
import { runInWorkers } from "./seed-workers.ts";
import { runOptionsOf, type SimArguments } from "./sim-args.ts";
import { verdictExitCodes } from "./sim-report.ts";
import { simulateSeed } from "./sim-seed.ts";
import { Summary } from "./sim-summary.ts";
import { summaryReport } from "./summary-report.ts";
import { Untested } from "./untested.ts";

/**
 * `quorumlog sim --seeds A..B`: runs many seeds and prints a summary, which after an interrupt covers the
 * completed ones.
 * @returns the exit code, or undefined if interrupted.
 */
export async function simulateMany(args: SimArguments, interrupt: Interrupt): Promise<number | undefined> {
  const summary = new Summary(args.simulation.scenario);
  const untested = new Untested(args.plan.overrides);
  const started = performance.now();
  const total = args.lastSeed - args.firstSeed + 1;
  const progress = new ProgressLine();
  const add = (result: RunResult): void => {
    summary.add(result);
    untested.add(result);
    progress.showOnTerminal(() => progressText(summary, total, performance.now() - started));
  };
  try {
    if (args.jobs === 1 || total === 1) await inThisThread(args, interrupt, add);
    else await runInWorkers([args], interrupt, add);
  } finally {
    progress.stop();
  }
  const interrupted = interrupt.requested && summary.seeds < total;
  if (interrupted) process.stderr.write(`interrupted after ${summary.seeds} of ${total} seeds\n`);
  const wallMs = performance.now() - started;
  const isUntested = summary.hasLowCoverage || (args.isStrict && untested.isInsufficient);
  const verdict = summary.verdict === "pass" && isUntested && !interrupted ? "untested" : summary.verdict;
  process.stdout.write(
    args.json
      ? `${JSON.stringify({ ...summary.json(wallMs), verdict, interrupted })}\n`
      : summaryReport(summary, verdict, args, wallMs),
  );
  if (interrupted) return undefined;
  untested.warn(args.isStrict);
  if (args.page !== undefined) await pageOfOne(args, summary, interrupt);
  return verdictExitCodes[verdict];
}

/** The page shows the seed that fails earliest, or the first seed if all passed. */
async function pageOfOne(args: SimArguments, summary: Summary, interrupt: Interrupt): Promise<void> {
  const { simulateOne } = await import("./sim-single.ts");
  const { failed, seeds } = summary;
  const soonest = [...failed].sort((a, b) => (a.violation?.atMicros ?? 0) - (b.violation?.atMicros ?? 0))[0];
  const firstSeed = soonest?.seed ?? args.firstSeed;
  const one = { ...args, firstSeed, lastSeed: firstSeed, many: false };
  await simulateOne(one, interrupt, { failed: failed.length, of: seeds });
}

async function inThisThread(
  args: SimArguments,
  interrupt: Interrupt,
  add: (result: RunResult) => void,
): Promise<void> {
  tuneGarbageCollection();
  for (let seed = args.firstSeed; seed <= args.lastSeed; seed++) {
    const result = await simulateSeed(args.simulation, seed, {
      run: runOptionsOf(args.plan),
      checkDeterminism: args.plan.checkDeterminism,
      stopped: () => interrupt.requested,
    });
    if (result === undefined) return;
    add(result);
  }
}

function progressText({ seeds, failed }: Summary, total: number, elapsedMs: number): string {
  const perSecond = (seeds * 1_000) / elapsedMs;
  const left = Math.ceil((total - seeds) / perSecond);
  return `${seeds}/${total} seeds | ${perSecond.toFixed(1)} seeds/s | ${left} s left | ${failed.length} failed`;
}
