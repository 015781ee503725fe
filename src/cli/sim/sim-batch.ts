import { performance } from "node:perf_hooks";
import type { SingleBar } from "cli-progress";
import { unguarded } from "../../prod/platform/process/terminal.ts";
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
  const bar = await progressBar(total);
  const add = (result: RunResult): void => {
    summary.add(result);
    untested.add(result);
    bar?.increment(1, { failed: summary.failed.length });
  };
  try {
    if (args.jobs === 1 || total === 1) await inThisThread(args, interrupt, add);
    else await runInWorkers([args], interrupt, add);
  } finally {
    bar?.stop();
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

/** Shown only on a terminal, and on stderr, because stdout carries data. */
async function progressBar(total: number): Promise<SingleBar | undefined> {
  if (!process.stderr.isTTY) return undefined;
  const { default: cliProgress } = await import("cli-progress");
  const bar = new cliProgress.SingleBar({
    format: "{bar} {value}/{total} seeds | {rate} seeds/s | {eta_formatted} left | {failed} failed",
    barsize: 30,
    hideCursor: true,
    clearOnComplete: true,
    stream: unguarded(process.stderr),
  });
  const started = performance.now();
  bar.start(total, 0, { failed: 0, rate: "-" });
  bar.on("redraw-pre", () => {
    const done = (bar as unknown as { readonly value: number }).value;
    const perSecond = (done * 1_000) / Math.max(1, performance.now() - started);
    (bar as unknown as { payload: { rate: string } }).payload.rate = perSecond.toFixed(1);
  });
  return bar;
}
