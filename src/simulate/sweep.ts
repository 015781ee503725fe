import { count } from "../explain/story/lines.ts";
import { inParallel } from "../prod/base/worker-pool.ts";
import type { Config } from "./config.ts";
import { splitSegment } from "./fault-groups.ts";
import { hasFaults } from "./faults.ts";
import type { Run, Summary } from "./options.ts";
import { unknownNamesHint } from "./stand-in-hints.ts";
import { type FailedTrial, isFailed, type Parameters, runOf, runTrial, type Trial } from "./trial.ts";

/** Later runs lose their timelines, which bounds memory. */
const timelinesKept = 20;

export interface Sweep extends Summary {
  /** The lowest seed that failed. `runs` then holds the seeds before it. */
  readonly failed: FailedTrial | undefined;
  readonly first: Trial | undefined;
}

/** Runs the seeds until one fails. @param replay the parameters of every run, besides its seed. */
export async function sweep(
  config: Config,
  replay?: Parameters,
  onPassed?: (seeds: number) => void,
): Promise<Sweep> {
  const { firstSeed, lastSeed, plan } = config;
  const runs: Run[] = [];
  const idle: number[] = [];
  const unknownNames = new Set<string>();
  const active = new Map<number, AbortController>();
  let failed: FailedTrial | undefined;
  let first: Trial | undefined;
  let hadFaults = false;
  let next = firstSeed;
  let end = lastSeed;
  const endAt = (last: number): void => {
    end = last;
    for (const [seed, controller] of active) if (seed > last) controller.abort();
  };

  const work = async (): Promise<void> => {
    while (next <= end) {
      const seed = next++;
      const controller = new AbortController();
      active.set(seed, controller);
      const trial = await runTrial({ ...config, signal: controller.signal }, { ...replay, seed }).catch(
        (error) => {
          if (controller.signal.aborted) return undefined;
          endAt(-1);
          throw error;
        },
      );
      active.delete(seed);
      if (trial === undefined || seed > end) return;
      if (seed === firstSeed) first = trial;
      if (isFailed(trial)) {
        failed = trial;
        endAt(seed - 1);
      } else if (trial.outcome !== undefined) {
        runs.push(runOf(trial.outcome, seed - firstSeed < timelinesKept));
        if (trial.outcome.idle !== undefined) idle.push(seed);
        for (const name of trial.outcome.unknownNames) unknownNames.add(name);
        hadFaults ||= trial.outcome.decisions.some(({ kind }) => kind !== splitSegment);
        onPassed?.(runs.length);
      }
    }
  };
  const abort = (): void => endAt(-1);
  config.signal.throwIfAborted();
  config.signal.addEventListener("abort", abort);
  try {
    await inParallel(config.jobs, work);
  } finally {
    config.signal.removeEventListener("abort", abort);
  }
  config.signal.throwIfAborted();

  if (failed === undefined && idle.length === runs.length) failed = first && idleFailure(first, runs.length);
  const warnings = [
    ...(idle.length > 0 ? [idleWarning(idle, runs.length)] : []),
    ...(!hadFaults && hasFaults(plan) && replay === undefined ? [noFaults] : []),
    unknownNamesHint([...unknownNames].sort()) ?? [],
  ].flat();
  return {
    runs: runs.filter(({ seed }) => seed <= end).sort((a, b) => a.seed - b.seed),
    warnings: failed === undefined ? warnings.map((text) => `${plan.name}: ${text}`) : [],
    failed,
    first,
  };
}

const noFaults =
  "faults are configured, but none occurred. Shorten their intervals, raise `seconds`, or keep the client running while `sim.faulty` is true.";

function idleWarning(idle: readonly number[], seeds: number): string {
  return `${idle.length} of ${count(seeds, "seed")} proved nothing, because all requests of the client failed. The first is seed ${idle.reduce((a, b) => Math.min(a, b))}.`;
}

function idleFailure(trial: Trial, seeds: number): FailedTrial {
  const { idle = "", simulatedMicros = 0 } = trial.outcome ?? {};
  const hint = `Passing would prove nothing${seeds > 1 ? `, and the other seeds do no better` : ""}. Check the host names and ports that the client uses.`;
  return {
    ...trial,
    problem: { kind: "idle", host: "client", message: idle, detail: "", at: simulatedMicros, hint },
  };
}
