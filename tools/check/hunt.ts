import { ProgressLine } from "#cli/command/progress-line";
import { prodScenarios } from "#cli/sim/prod-scenarios";
import { inParallel } from "#prod/base/worker-pool";
import { scenarios } from "#scenarios/index";
import { filtered } from "./check.ts";
import { Checkout } from "./checkout.ts";
import { digest } from "./contents.ts";
import { Plan } from "./plan.ts";
import { Report } from "./report.ts";
import { Runner } from "./runner.ts";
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

/** `npm run hunt`: runs rounds of all scenarios and property tests, each with a new seed. @returns the exit code. */
export async function hunt({ root, minutes, seed, filters, jobs, signal }: HuntOptions): Promise<number> {
  const checkout = new Checkout(root);
  const targets = filtered([...scenarioTargets(), ...propertyTargets(checkout)], filters);
  const queue = rounds(targets, seed);
  const report = new Report();
  const endsAt = performance.now() + minutes * 60_000;
  let runs = 0;
  console.error(`${targets.length} scenarios and test files per round, starting with --seed ${seed}`);
  const secondsLeft = (): number => Math.max(0, Math.ceil((endsAt - performance.now()) / 1_000));
  const progress = new ProgressLine(() => `${runs} runs, ${report.failed} failed, ${secondsLeft()} s left`);
  const goesOn = (): boolean => (secondsLeft() > 0 || runs === 0) && !signal.aborted;
  async function runUntilHang(number: number): Promise<void> {
    const hung = new AbortController();
    const options = { checkout, number, signal: AbortSignal.any([signal, hung.signal]) };
    // Each keeps its process warm while the other one works.
    const [tests, simulations] = [new Runner(options), new Runner(options)];
    while (goesOn() && !hung.signal.aborted) {
      const step = queue.next().value;
      const timer = setTimeout(() => hung.abort(), runMsMax);
      const outcome = await (step.action.type === "test" ? tests : simulations).run(step);
      clearTimeout(timer);
      if (signal.aborted) break;
      runs += 1;
      report.add(step, hung.signal.aborted ? { ...outcome, failed: 1, output: "The run hung." } : outcome);
    }
    await Promise.all([tests.close(), simulations.close()]);
  }
  await inParallel(jobs, async (number) => {
    while (goesOn()) await runUntilHang(number);
  });
  progress.stop();
  return report.finish(`${runs} runs, or ${(runs / targets.length).toFixed(1)} rounds, from --seed ${seed}.`);
}

/** Each round has its own order, so that hunts which are shorter than a round cover different targets. */
function* rounds(targets: readonly Target[], firstSeed: number): Generator<Omit<Step, "context">, never> {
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
          args: ["dist/cli/quorumlog.js", "sim", "--scenario", scenario, "--seed", `${seed}`, "--no-shrink"],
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
