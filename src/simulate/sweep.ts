import { performance } from "node:perf_hooks";
import { count } from "../explain/story/lines.ts";
import { inParallel } from "../prod/platform/process/worker-pool.ts";
import type { Config } from "./config.ts";
import type { Gap } from "./gaps.ts";
import type { Plan } from "./guest/protocol.ts";
import type { Run, Summary } from "./options.ts";
import { unknownNamesHint } from "./stand-in-hints.ts";
import { type FailedTrial, isFailed, type Parameters, runOf, runTrial, type Trial } from "./trial.ts";
import { slowStartHint, Untested } from "./untested.ts";

/** Later runs lose their timelines, which bounds memory. */
const timelinesKept = 20;

export interface Sweep extends Pick<Summary, "runs" | "sometimes" | "warnings"> {
  readonly gaps: readonly Gap[];
  /** As in `RunOutcome`, for any run. */
  readonly hasCertificates: boolean;
  /** The lowest seed that failed. `runs` then holds the seeds before it. */
  readonly failed: FailedTrial | undefined;
  readonly first: Trial | undefined;
}

/** Runs the seeds until one fails or the budget is spent. @param replay the parameters of every run, besides its seed. */
export async function sweep(
  config: Config,
  replay?: Parameters,
  onPassed?: (seeds: number) => void,
): Promise<Sweep> {
  const { firstSeed, lastSeed, plan } = config;
  const runs: Run[] = [];
  /** Why each of these seeds proved nothing. */
  const idle = new Map<number, string>();
  const reached = new Map<string, number>();
  const deadline = performance.now() + (config.budgetMs ?? Number.POSITIVE_INFINITY);
  const unknownNames = new Set<string>();
  /** By name, from the lowest seed. */
  const gaps = new Map<string, { readonly seed: number; readonly text: string }>();
  const active = new Map<number, AbortController>();
  let failed: FailedTrial | undefined;
  let first: Trial | undefined;
  let hasCertificates = false;
  const untested = new Untested(config);
  let next = firstSeed;
  let end = lastSeed;
  const endAt = (last: number): void => {
    end = last;
    for (const [seed, controller] of active) if (seed > last) controller.abort();
  };

  const work = async (): Promise<void> => {
    while (next <= end && (next === firstSeed || performance.now() < deadline)) {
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
        const { inconclusive, sometimes } = trial.outcome;
        const reason = trial.outcome.idle === undefined ? inconclusive : "all requests of the client failed.";
        if (reason !== undefined) idle.set(seed, reason);
        for (const [name, isReached] of sometimes)
          reached.set(name, (reached.get(name) ?? 0) + Number(isReached));
        for (const name of trial.outcome.unknownNames) unknownNames.add(name);
        for (const [name, text] of trial.outcome.gaps)
          if (seed <= (gaps.get(name)?.seed ?? seed)) gaps.set(name, { seed, text });
        hasCertificates ||= trial.outcome.hasCertificates;
        untested.add(trial.outcome);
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

  // After a fix, a shrunk run may be too short for a check to have anything to judge.
  const provesNothing = replay === undefined ? idle.size === runs.length : first?.outcome?.idle !== undefined;
  if (failed === undefined && provesNothing) failed = first && idleFailure(plan, first, runs.length);
  const findings = replay === undefined ? untested.findings() : [];
  const isMostlyIdle = replay === undefined && 2 * idle.size > runs.length;
  if (failed === undefined && config.isStrict && (isMostlyIdle || findings.length > 0))
    failed =
      first && strictFailure(first, [...(isMostlyIdle ? [idleWarning(idle, runs.length)] : []), ...findings]);
  const sometimes = [...reached].sort(([a], [b]) => (a < b ? -1 : 1));
  const unreached = sometimes
    .filter(([, seeds]) => seeds === 0 && replay === undefined)
    .map(([name]) => ({
      name,
      text: `sometimes "${name}" was never true in ${count(runs.length, "seed")}, so that situation is untested. Run more seeds, or change the client or the faults so that it occurs.`,
    }));
  const warnings = [
    ...(idle.size > 0 ? [idleWarning(idle, runs.length)] : []),
    findings,
    config.isExcerpt ? unreached.map(({ text }) => text) : [],
    unknownNamesHint([...unknownNames].sort()) ?? [],
  ].flat();
  return {
    runs: runs.filter(({ seed }) => seed <= end).sort((a, b) => a.seed - b.seed),
    warnings: failed === undefined ? warnings.map((text) => `${plan.name}: ${text}`) : [],
    sometimes: Object.fromEntries(sometimes),
    gaps: [
      ...[...gaps].sort(([a], [b]) => (a < b ? -1 : 1)).map(([name, { text }]) => ({ name, text })),
      ...(config.isExcerpt ? [] : unreached),
    ],
    hasCertificates,
    failed,
    first,
  };
}

/** What the passing runs have tested, such as `412 operations succeeded, and 23 faults fell during the workload`. */
export function coverageText(runs: readonly Run[]): string {
  const sum = (field: "operations" | "faultsInjected" | "faultsUnderLoad"): number =>
    runs.reduce((total, run) => total + run[field], 0);
  const faults =
    sum("faultsInjected") === 0
      ? "no fault was injected"
      : `${count(sum("faultsUnderLoad"), "fault")} fell during the workload`;
  return `${count(sum("operations"), "operation")} succeeded, and ${faults}`;
}

function strictFailure(trial: Trial, findings: readonly string[]): FailedTrial {
  const problem = {
    kind: "idle",
    host: "client",
    message: `The runs tested too little: ${findings[0]}`,
    detail: findings
      .slice(1)
      .map((text) => `Also, ${text}`)
      .join("\n"),
    at: trial.outcome?.simulatedMicros ?? 0,
    hint: "With `strict: false`, this is only a warning.",
  } as const;
  return { ...trial, problem };
}

function idleWarning(idle: ReadonlyMap<number, string>, seeds: number): string {
  const first = [...idle.keys()].reduce((a, b) => Math.min(a, b));
  return `${idle.size} of ${count(seeds, "seed")} proved nothing, because ${idle.get(first)} The first is seed ${first}.`;
}

function idleFailure(plan: Plan, trial: Trial, seeds: number): FailedTrial {
  const { idle, inconclusive = "", simulatedMicros = 0 } = trial.outcome ?? {};
  const slowStart = trial.outcome && slowStartHint(plan, trial.outcome);
  const remedy = slowStart ?? (idle && "Check the host names and ports that the client uses.");
  const hint = `Passing would prove nothing${seeds > 1 ? `, and the other seeds do no better` : ""}.${remedy === undefined ? "" : ` ${remedy}`}`;
  return {
    ...trial,
    problem: {
      kind: "idle",
      host: "client",
      message: idle ?? inconclusive,
      detail: "",
      at: simulatedMicros,
      hint,
    },
  };
}
