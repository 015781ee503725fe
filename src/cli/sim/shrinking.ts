import { assertions } from "../../core/base/assert.ts";
import { pageSizes } from "../../core/base/page-size.ts";
import { second } from "../../core/base/units.ts";
import { propertyOf } from "../../explain/story/properties.ts";
import { ProgressLine } from "../../prod/platform/process/progress-line.ts";
import { scenarioOf } from "../../sim/engine/effective.ts";
import type { RunResult, RunViolation } from "../../sim/engine/scenario.ts";
import type { SimRun } from "../../sim/run.ts";
import { driveShrink } from "../../sim/shrink/driver.ts";
import { type Candidate, laterMax } from "../../sim/shrink/shrink.ts";
import type { Interrupt } from "../command/interrupt.ts";
import { LoopBreaker } from "./loop-breaker.ts";
import type { SimArguments } from "./sim-args.ts";
import { simulateSeed } from "./sim-seed.ts";
import type { Simulation } from "./simulation.ts";

/** Events between two checks for an interrupt. Less than a simulated second. */
const sliceEvents = 500;
const otherSeeds = 200;
/** The CPU time after which a slice of events counts as an endless loop. */
const loopSecondsMin = 5;

/** The smallest run found that violates the same property. */
export interface Smallest extends Candidate {
  /** Whether removing any single fault is known to make it pass. */
  readonly minimal: boolean;
  readonly runs: number;
  /** CPU time. */
  readonly seconds: number;
}

/** Shrinks a failed run until it is minimal, its budget is spent or the user interrupts. */
export async function shrinkRun(
  { simulation, plan, shrinkRuns, shrinkSecondsMax }: SimArguments,
  failed: RunResult & { readonly violation: RunViolation },
  { found, interrupt }: { readonly found: Candidate; readonly interrupt: Interrupt },
): Promise<Smallest> {
  const property = nameOf(failed.violation);
  const begun = process.cpuUsage();
  const seconds = (): number => processorSeconds(begun);
  const isStopped = (): boolean => interrupt.requested || seconds() > shrinkSecondsMax;
  // If the failure occurred during the faults, an attempt need not run long after they end.
  const isEarly = failed.violation.atMicros <= found.duration;
  let runs = 0;
  const loops = new LoopBreaker(loopSecondsMin);
  const ambient = { assertions: { ...assertions }, pageSizes: { ...pageSizes } };
  const progress = new ProgressLine();
  const { smallest, minimal } = await driveShrink(found, failed.violation.atMicros, {
    seeds: seedsLike(simulation, found),
    nodes: found.nodes === 0 ? [] : simulation.scenario.nodes,
    rolesMin: scenarioOf(simulation.scenario, found.seed, found.nodes).rolesMin ?? {},
    runsMax: shrinkRuns,
    isStopped,
    async run({ seed, ...run }, best) {
      let current: SimRun | undefined;
      const isPast = (): boolean => isEarly && (current?.now ?? 0) > run.duration + laterMax;
      let hasLooped = false;
      const attempt = () =>
        simulateSeed(simulation, seed, {
          run: { ...run, ...(run.faultKinds && { decisions: "record" }), assertions: plan.assertions },
          checkDeterminism: false,
          stopped: () => {
            loops.noteProgress();
            return hasLooped || isPast() || isStopped();
          },
          onStart: (begun) => {
            current = begun;
          },
          sliceEvents,
        });
      const result = await loops.race(attempt, () => {
        hasLooped = true;
        // No `finally` of the run has been executed.
        Object.assign(assertions, ambient.assertions);
        Object.assign(pageSizes, ambient.pageSizes);
        process.stderr.write(
          `Warning: a run of seed ${seed} never returned from an event at ${current?.now} us. Shrinking continues without it.\n`,
        );
      });
      runs += 1;
      progress.showOnTerminal(() => progressText(best, runs));
      const violation = result?.violation;
      const same = violation !== undefined && nameOf(violation) === property;
      return same ? { at: violation.atMicros, decisions: result?.decisions ?? run.decisions } : undefined;
    },
  }).finally(() => {
    progress.stop();
    loops.close();
  });
  return { ...smallest, minimal, runs, seconds: seconds() };
}

function processorSeconds(since: NodeJS.CpuUsage): number {
  const { user, system } = process.cpuUsage(since);
  return (user + system) / second;
}

/** A name for the violated property that is stable across runs. */
function nameOf(violation: RunViolation): string {
  const { sentence } = propertyOf(violation);
  return violation.checker === "exception"
    ? `${sentence} ${violation.message.replace(/\d+/g, "0")}`
    : sentence;
}

/**
 * The first seeds that simulate the same thing as the failed one, since a scenario may alternate between
 * services.
 */
function seedsLike({ scenario }: Simulation, { seed, nodes }: Candidate): number[] {
  const { summary } = scenarioOf(scenario, seed, nodes);
  const seeds: number[] = [];
  for (let one = 1; seeds.length < otherSeeds; one++)
    if (scenarioOf(scenario, one, nodes).summary === summary) seeds.push(one);
  return seeds;
}

function progressText({ decisions, nodes }: Candidate, runs: number): string {
  const size = nodes === 0 ? "" : `, ${nodes} nodes`;
  return `shrinking the failure: ${decisions.length} faults${size} after ${runs} runs`;
}
