import * as path from "node:path";
import { prodScenarios } from "#cli/sim/prod-scenarios";
import { ProgressLine } from "#prod/platform/process/progress-line";
import { inParallel } from "#prod/platform/process/worker-pool";
import { scenarios } from "#scenarios/index";
import { Cache } from "./cache.ts";
import { filtered } from "./check.ts";
import { Checkout } from "./checkout.ts";
import { digest } from "./contents.ts";
import { Plan } from "./plan.ts";
import { Report } from "./report.ts";
import { Runner, replayCommand } from "./runner.ts";
import type { Action, Step } from "./step.ts";

/** A run that takes this long has hung. */
const runMsMax = 10 * 60_000;

export interface HuntOptions {
  readonly root: string;
  readonly minutes: number;
  /** The seed of the first round. */
  readonly seed: number;
  readonly filters: readonly string[];
  readonly jobs: number;
  readonly signal: AbortSignal;
}

interface Target {
  readonly name: string;
  readonly withSeed: (seed: number) => Pick<Step, "action" | "inputs">;
}

type Run = Omit<Step, "context">;

/** What has been hunted in one version of the package. No fix resets it. */
interface Totals {
  readonly seconds: number;
  readonly runs: Readonly<Record<string, number>>;
}

/**
 * `npm run hunt`: repeats the runs that failed last time, then runs rounds of all scenarios and property tests,
 * each with a new seed. @returns the exit code.
 */
export async function hunt({ root, minutes, seed, filters, jobs, signal }: HuntOptions): Promise<number> {
  const checkout = new Checkout(root);
  const all = [...scenarioTargets(), ...propertyTargets(checkout)];
  const targets = filtered(all, filters);
  const cache = new Cache(path.join(root, ".cache/check"), "");
  const totalsKey = `hunt ${checkout.tree.version}`;
  const totals = (): Totals => cache.read(totalsKey, undefined) ?? { seconds: 0, runs: {} };
  const failures = (among: readonly Target[] = all): Run[] =>
    (cache.read<Run[]>("hunt failures", []) ?? []).filter((run) => among.some((it) => it.name === run.name));
  const retries = failures(targets);
  const queue = rounds(targets, seed);
  /** Reads and writes for each run, so that an interrupt loses nothing. */
  function record(run: Run, hasFailed: boolean, freshSeconds?: number): void {
    const others = failures().filter(({ action }) => replayCommand(action) !== replayCommand(run.action));
    cache.write("hunt failures", hasFailed ? [...others, run] : others);
    if (freshSeconds === undefined) return;
    const { seconds, runs } = totals();
    const counts = { ...runs, [run.name]: (runs[run.name] ?? 0) + 1 };
    cache.write(totalsKey, { seconds: seconds + freshSeconds, runs: counts });
  }
  const report = new Report();
  const endsAt = performance.now() + minutes * 60_000;
  let runs = 0;
  console.error(`${targets.length} scenarios and test files per round, starting with --seed ${seed}`);
  const secondsLeft = (): number => Math.max(0, Math.ceil((endsAt - performance.now()) / 1_000));
  const progress = new ProgressLine(() => `${runs} runs, ${report.failed} failed, ${secondsLeft()} s left`);
  const goesOn = (): boolean =>
    (retries.length > 0 || secondsLeft() > 0 || (runs === 0 && minutes > 0)) && !signal.aborted;
  async function runUntilHang(number: number): Promise<void> {
    const hung = new AbortController();
    const options = { checkout, number, signal: AbortSignal.any([signal, hung.signal]) };
    // Each keeps its process warm while the other one works.
    const [tests, simulations] = [new Runner(options), new Runner(options)];
    while (goesOn() && !hung.signal.aborted) {
      const retry = retries.shift();
      const step = retry ?? queue.next().value;
      const startedAt = performance.now();
      const timer = setTimeout(() => hung.abort(), runMsMax);
      const outcome = await (step.action.type === "test" ? tests : simulations).run(step);
      clearTimeout(timer);
      if (signal.aborted) break;
      runs += 1;
      report.add(step, hung.signal.aborted ? { ...outcome, failed: 1, output: "The run hung." } : outcome);
      const seconds = (performance.now() - startedAt) / 1_000 / jobs;
      record(step, hung.signal.aborted || outcome.failed > 0, retry === undefined ? seconds : undefined);
    }
    await Promise.all([tests.close(), simulations.close()]);
  }
  await inParallel(jobs, async (number) => {
    while (goesOn()) await runUntilHang(number);
  });
  progress.stop();
  const { seconds, runs: counts } = totals();
  for (const { name } of targets) console.log(`${String(counts[name] ?? 0).padStart(7)} runs of ${name}`);
  return report.finish(
    `${runs} runs from --seed ${seed}. Hunted in this version: ${(seconds / 60).toFixed(1)} minutes. Failures whose seeds have not passed since: ${failures().length}.`,
  );
}

/** Each round has its own order, so that hunts which are shorter than a round cover different targets. */
function* rounds(targets: readonly Target[], firstSeed: number): Generator<Run, never> {
  for (let seed = firstSeed; ; seed++) {
    const rank = ({ name }: Target): string => digest(`${seed} ${name}`);
    for (const { name, withSeed } of targets.toSorted((a, b) => (rank(a) < rank(b) ? -1 : 1)))
      yield { name, ...withSeed(seed) };
  }
}

function scenarioTargets(): Target[] {
  const action = (scenario: string, seed: number): Action =>
    scenario.startsWith("prod-")
      ? {
          type: "script",
          args: [
            "dist/cli/quorumlog.js",
            "sim",
            "--scenario",
            scenario,
            "--seed",
            `${seed}`,
            "--no-shrink",
            "--no-strict",
          ],
        }
      : { type: "scenario", scenario, seed };
  return [...scenarios, ...prodScenarios].map(({ name }) => ({
    name: `scenario:${name}`,
    withSeed: (seed) => ({ action: action(name, seed), inputs: [] }),
  }));
}

/** The files that use fast-check, in the suites that need only Node.js. */
function propertyTargets(checkout: Checkout): Target[] {
  const plan = new Plan(checkout, "all");
  return ["quick", "slow", "simulate"]
    .flatMap((suite) => plan.tests(suite))
    .flatMap(({ name, action, inputs }) => {
      if (action.type !== "test" || !checkout.tree.closure([action.file]).packages.has("fast-check"))
        return [];
      return {
        name,
        withSeed: (seed) => ({ action: { ...action, env: { PROPERTY_SEED: `${seed}` } }, inputs }),
      };
    });
}
