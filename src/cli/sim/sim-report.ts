import { count, wrapped } from "../../explain/story/lines.ts";
import type { Story } from "../../explain/story/story.ts";
import { simulatorFrom } from "../../prod/platform/process/invocation.ts";
import { quoted } from "../../prod/platform/process/platform.ts";
import { scenarioOf } from "../../sim/engine/effective.ts";
import type { History } from "../../sim/engine/history.ts";
import type { RunResult, Scenario, Verdict } from "../../sim/engine/scenario.ts";
import { formatMicros } from "../../sim/faults/settings.ts";
import { colours } from "./colours.ts";
import type { SimArguments, SimPlan } from "./sim-args.ts";
import { hasFaults, noFaultLine, settingsLines } from "./sim-settings.ts";

/** `untested`: every run passed, but together they tested too little. */
export type CommandVerdict = Verdict | "untested";

/** The exit code of each verdict. With many runs, the most serious verdict wins. */
export const verdictExitCodes: { readonly [verdict in CommandVerdict]: number } = {
  pass: 0,
  safety: 1,
  liveness: 3,
  nondeterminism: 4,
  crash: 5,
  untested: 6,
};
const bySeriousness: readonly Verdict[] = ["safety", "crash", "nondeterminism", "liveness", "pass"];

export function mostSerious(verdicts: Iterable<Verdict>): Verdict {
  const all = new Set(verdicts);
  return bySeriousness.find((verdict) => all.has(verdict)) ?? "pass";
}

/** The object of `--json`. */
export function jsonOf(result: RunResult, wallMs: number): object {
  return {
    scenario: result.scenario,
    seed: result.seed,
    verdict: result.verdict,
    simulatedMs: result.simulatedMicros / 1_000,
    wallMs: Math.round(wallMs * 10) / 10,
    events: result.events,
    eventsPerSecond: rate(result.events, wallMs),
    acked: result.acked,
    elections: result.elections,
    faults: result.faults,
    traceHash: result.traceHash,
    violation: result.violation ?? null,
  };
}

export function rate(events: number, wallMs: number): number {
  return wallMs <= 0 ? 0 : Math.round((events * 1_000) / wallMs);
}

/** The shell command that repeats this seed, with every option that affected it. */
export function replayCommand(plan: SimPlan, seed: number, replayed?: string): string {
  const parts = [`${simulatorFrom(process.cwd())} --seed ${seed} --scenario ${quoted(plan.scenario)}`];
  // A replayed service has no log nodes.
  if (plan.nodes !== undefined && plan.nodes > 0) parts.push(`--nodes ${plan.nodes}`);
  if (plan.duration !== undefined) parts.push(`--duration ${formatMicros(plan.duration)}`);
  for (const [path, value] of Object.entries(plan.overrides)) parts.push(`--override ${path}=${value}`);
  if (plan.checkDeterminism) parts.push("--check-determinism");
  if (!plan.assertions) parts.push("--no-assertions");
  if (replayed !== undefined) parts.push(`--replay ${quoted(replayed)}`);
  return parts.join(" ");
}

/** The text report of one run. It fits one screen. */
export function report(options: {
  readonly result: RunResult;
  readonly verdict: CommandVerdict;
  readonly wallMs: number;
  readonly args: SimArguments;
  readonly story: Story;
  readonly histories: readonly History[];
  /** The report of the shrunk failure. */
  readonly short?: readonly string[] | undefined;
}): string {
  const { result, verdict, wallMs, args, story, histories, short } = options;
  const { scenario, seed, nodes, machines, violation } = result;
  const size = machines > nodes ? count(machines, "machine") : count(nodes, "node");
  const about = scenarioOf(args.simulation.scenario, seed, nodes).summary;
  const lines = [...wrapped("", `${scenario}, seed ${seed}, ${size}${about === "" ? "" : `: ${about}`}`), ""];
  if (args.settings) lines.push(...settingsLines(result), "");
  const end = `${(result.simulatedMicros / 1e6).toFixed(1)} s simulated in ${(wallMs / 1e3).toFixed(1)} s; trace hash ${result.traceHash}`;
  const checked = args.plan.checkDeterminism ? [determinismText(result)] : [];
  if (violation !== undefined) {
    lines.push(`${verdictText(result.verdict)}`, "", ...(short ?? story.failure(violation, histories)), "");
    // The shrunk run has other times, and may have another seed.
    lines.push(short === undefined ? end : `Before shrinking: ${end}`, ...checked, "", "Run it again:");
    lines.push(`  ${replayCommand(args.plan, seed, args.replayFile)}`);
  } else {
    lines.push(...story.lines(result, histories), "");
    lines.push(`${verdictText(verdict)}  ${passedText(result, args.simulation.scenario)}`);
    lines.push(...(hasFaults(result) ? [] : [noFaultLine]), `      ${end}`);
    lines.push(...checked.map((text) => `      ${text}`), ...nextLines(args));
  }
  return `${lines.join("\n")}\n`;
}

function passedText({ acked, nodes }: RunResult, { budget }: Scenario): string {
  if (budget === "unrestricted") return "No invariant was violated.";
  if (nodes === 0) return `${count(acked, "client operation")} acknowledged; no invariant was violated.`;
  return `${count(acked, "append")} acknowledged, and each is in the log exactly once.`;
}

function determinismText({ verdict, events }: RunResult): string {
  if (verdict === "nondeterminism") return "Ran twice: the two runs differ.";
  return `Ran twice: both runs were identical in all ${count(events, "event")}.`;
}

/** Suggested next commands. */
function nextLines({ plan, firstSeed }: SimArguments): string[] {
  const sim = simulatorFrom(process.cwd());
  const scenario = quoted(plan.scenario);
  const next =
    plan.scenario === "kill-leader"
      ? "--scenario failover --seed 42"
      : `--scenario ${scenario} --seed ${firstSeed + 1}`;
  return [
    "",
    "Next:",
    `  ${sim} ${next}`,
    `  ${sim} --scenario ${scenario} --seeds 1..20`,
    `  ${sim} --list`,
  ];
}

export function verdictText(verdict: CommandVerdict): string {
  return verdict === "pass" ? colours.green("PASS") : colours.red(`FAIL (${verdict})`);
}
