import { limitRuns } from "#prod/platform/process/cpu-limit";
import { tuneGarbageCollection } from "#prod/runtime/lifecycle/garbage-collection";
import { scenarios } from "#scenarios/index";
import { runSeed } from "#sim/run-seed";
import type { Request } from "./runner.ts";
import { switchboard } from "./switchboard.ts";
import type { TrialOutcome, TrialRun } from "./trial.ts";

/** A run that uses more CPU time than this has hung: a normal one takes a few seconds. */
const runSecondsMax = 60;

/**
 * The process that runs a mutated program. It lives in the scratch copy, receives one run per message and
 * responds with the outcome.
 */
function outcomeOf({ scenario: name, seed, assertions, checker: required }: TrialRun): TrialOutcome {
  const scenario = scenarios.find((candidate) => candidate.name === name);
  if (scenario === undefined) throw new RangeError(`unknown scenario ${name}`);
  const isIgnored = (checker: string): boolean => required !== undefined && checker !== required;
  const { verdict, violation } = runSeed(scenario, seed, {
    assertions,
    ignoresViolation: ({ checker }) => isIgnored(checker),
  });
  if (verdict === "pass") return { kind: "unnoticed", checker: "", verdict };
  const checker = violation?.checker ?? "";
  // A crash counts as a detection only if a named assertion failed, not if the program merely threw.
  if ((verdict === "crash" && checker !== "assertion") || isIgnored(checker))
    return { kind: "unnoticed", checker, verdict };
  return { kind: "detected", checker, verdict, message: violation?.message ?? "" };
}

tuneGarbageCollection();
const runBegins = limitRuns(runSecondsMax);

const reachedAtLoad = [...(switchboard.reached ?? [])];
switchboard.reached = undefined;

process.on("message", (request: Request) => {
  runBegins();
  if (request === "reached-at-load") return void process.send?.(reachedAtLoad);
  const { run, mutant } = request;
  switchboard.active = mutant;
  const before = process.cpuUsage();
  const outcome = outcomeOf(run);
  const { user, system } = process.cpuUsage(before);
  process.send?.({ ...outcome, cpuSeconds: (user + system) / 1_000_000 });
});
