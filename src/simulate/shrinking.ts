import { type Micros, millisecond } from "../core/base/units.ts";
import { driveShrink } from "../sim/shrink/driver.ts";
import { type Attempt, isNemesisFault } from "../sim/shrink/shrink.ts";
import type { Decision } from "../sim/world/decisions.ts";
import type { Config } from "./config.ts";
import { faultGroups } from "./fault-groups.ts";
import type { RunOutcome } from "./guest/protocol.ts";
import { userFrames } from "./text.ts";
import { type FailedTrial, isFailed, type Parameters, type Problem, runTrial } from "./trial.ts";

const otherSeeds = Array.from({ length: 50 }, (_, i) => i + 1);
/** A crash is delayed by some turns of its process, so a run that is cut after a fault continues this long. */
const afterFault = 500 * millisecond;

export interface Shrunk {
  readonly trial: FailedTrial;
  readonly runs: number;
  /** Whether removing any one fault is known to make the run pass. */
  readonly minimal: boolean;
}

/** Identifies a failure across runs, so that shrinking cannot slide into another one. */
export function signatureOf({ kind, host, message, detail }: Problem): string {
  const place = userFrames(detail)[0] ?? "";
  if (kind === "assertion" || kind === "history")
    return [kind, place, message.replace(/\d+/g, "0")].join("\n");
  // The message of an assertion shows values, which change as the run shrinks.
  const isAssertion = place !== "" && /^\w*AssertionError\b/.test(detail);
  const text = isAssertion ? "" : `${message} ${detail.split("\n")[0]}`;
  return [kind, host, place, text.replace(/\b[\da-f-]{8,}\b|\d+/g, "0").replace(/0(\W+0)+/g, "0")].join("\n");
}

/** Searches for a shorter run with fewer faults that fails in the same way. */
export async function shrinkTrial(
  config: Config,
  failed: FailedTrial,
  onRun?: (runs: number, faults: number) => void,
): Promise<Shrunk> {
  const { outcome, problem } = failed;
  const isShrinkable =
    outcome !== undefined && !["idle", "nondeterminism", "hang", "abort"].includes(problem.kind);
  if (!isShrinkable || config.shrinkRuns === 0) return { trial: failed, runs: 0, minimal: false };
  return new ShrinkSearch({ ...config, checkDeterminism: false }, { ...failed, outcome }, onRun).run();
}

type Found = FailedTrial & { readonly outcome: RunOutcome };

function faultCount({ outcome }: Found): number {
  return faultGroups(outcome.decisions).length;
}

/** Counts from the start of the faults, as their duration does. */
function failedAt({ problem, outcome }: Found): Micros {
  return problem.at - outcome.faultsBeganAt;
}

class ShrinkSearch {
  private readonly config: Config;
  private readonly original: Found;
  private readonly onRun: ((runs: number, faults: number) => void) | undefined;
  private best: Found;
  /** The result of each run so far. The shrinker repeats some. */
  private readonly tried = new Map<string, Found | undefined>();
  /** The shrinker sees each group of decisions as its first one. */
  private readonly groups = new WeakMap<Decision, readonly Decision[]>();

  constructor(config: Config, original: Found, onRun: ShrinkSearch["onRun"]) {
    this.config = config;
    this.original = original;
    this.best = original;
    this.onRun = onRun;
  }

  async run(): Promise<Shrunk> {
    await this.cutAfterEarlyFault();
    const { outcome, parameters } = this.best;
    const { seed, settings } = outcome;
    const duration = this.durationOf(parameters);
    const found = { seed, nodes: 0, roles: {}, duration, settings, decisions: this.packed(outcome) };
    const { minimal } = await driveShrink(found, failedAt(this.best), {
      seeds: otherSeeds,
      nodes: [],
      isStopped: () => this.isExhausted,
      // The settings are the user's own, and not worth a run.
      run: async (attempt) =>
        attempt.settings === settings && (await this.fails(this.unpacked(attempt)))
          ? { at: failedAt(this.best), decisions: this.packed(this.best.outcome) }
          : undefined,
    });
    return { trial: this.best, runs: this.tried.size, minimal };
  }

  /**
   * Ends the faults soon after the first, second or fourth one. Most failures show only in the final check but
   * need only an early fault, and a short run makes every later attempt cheap.
   */
  private async cutAfterEarlyFault(): Promise<void> {
    const { seed, settings, decisions, faultsBeganAt } = this.original.outcome;
    const times = decisions.filter(isNemesisFault).map(({ at = 0 }) => at - faultsBeganAt + afterFault);
    const end = Math.min(failedAt(this.original), this.durationOf(this.original.parameters));
    for (let n = 1; n <= times.length; n *= 2) {
      const duration = times[n - 1] ?? end;
      if (duration >= end || (await this.fails({ seed, settings, decisions, duration }))) return;
    }
  }

  /** If the run fails in the same way with no more faults, it becomes the best one. */
  private async fails(parameters: Parameters): Promise<boolean> {
    const found = await this.reproduced(parameters);
    if (
      found === undefined ||
      faultCount(found) > faultCount(this.best) ||
      (await this.isTooShort(parameters.seed, this.durationOf(parameters)))
    )
      return false;
    this.best = found;
    return true;
  }

  /**
   * Whether the failure comes from shortening the run, as with a check that many writes succeeded. Such a run
   * fails even without faults, which the original does not. It counts as too short if no budget is left to know.
   */
  private async isTooShort(seed: number, duration: Micros): Promise<boolean> {
    const { outcome, parameters, problem } = this.original;
    const isNew = duration !== this.durationOf(this.best.parameters);
    if (!isNew || outcome.decisions.length === 0 || (problem.kind !== "check" && problem.kind !== "client"))
      return false;
    const calm = { settings: outcome.settings, decisions: [] };
    if ((await this.reproduced({ ...calm, seed, duration })) === undefined) return this.isExhausted;
    return (
      (await this.reproduced({ ...calm, seed: outcome.seed, duration: this.durationOf(parameters) })) ===
      undefined
    );
  }

  /** @returns the run if it fails in the same way as the original. */
  private async reproduced(parameters: Parameters): Promise<Found | undefined> {
    const { seed, duration, decisions, faultKinds } = parameters;
    const key = JSON.stringify([seed, duration, faultKinds, decisions?.map(({ kind, key }) => kind + key)]);
    if (this.tried.has(key) || this.isExhausted) return this.tried.get(key);
    const trial = await runTrial(this.config, parameters);
    const { outcome } = trial;
    const isSame =
      isFailed(trial) &&
      outcome !== undefined &&
      signatureOf(trial.problem) === signatureOf(this.original.problem) &&
      // A run in which nothing worked fails many checks, for a reason of its own.
      (outcome.idle === undefined || this.original.outcome.idle !== undefined);
    this.tried.set(key, isSame ? { ...trial, outcome } : undefined);
    this.onRun?.(this.tried.size, faultCount(this.best));
    return this.tried.get(key);
  }

  private get isExhausted(): boolean {
    return this.tried.size >= this.config.shrinkRuns;
  }

  private durationOf({ duration }: Parameters): Micros {
    return duration ?? this.config.plan.duration;
  }

  private packed({ decisions }: RunOutcome): Decision[] {
    return faultGroups(decisions).flatMap((group) => {
      for (const first of group.slice(0, 1)) this.groups.set(first, group);
      return group.slice(0, 1);
    });
  }

  private unpacked({ seed, duration, settings, decisions, faultKinds }: Attempt): Parameters {
    if (faultKinds !== undefined) return { seed, duration, settings, faultKinds };
    return {
      seed,
      duration,
      settings,
      decisions: decisions.flatMap((first) => this.groups.get(first) ?? []),
    };
  }
}
