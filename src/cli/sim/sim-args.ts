import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import type { Micros } from "../../core/base/units.ts";
import { parseMicros } from "../../core/base/units.ts";
import { type DecisionFile, parseDecisionFile } from "../../explain/decision-file.ts";
import { suggestion } from "../../prod/platform/process/suggest.ts";
import { UsageError } from "../../prod/platform/process/usage-error.ts";
import { nodeCounts, type RunOptions } from "../../sim/engine/scenario.ts";
import { parseOverrides, SettingError } from "../../sim/faults/overrides.ts";
import { knobPaths } from "../../sim/faults/settings.ts";
import { findSimulation, isModule, moduleOf, type Simulation } from "./simulation.ts";

/** The options of `quorumlog sim` as commander parses them. */
export interface RawSimOptions {
  readonly scenario?: string;
  readonly seed?: string;
  readonly seeds?: string;
  readonly jobs?: string;
  readonly nodes?: string;
  readonly duration?: string;
  readonly override?: readonly string[];
  readonly checkDeterminism?: boolean;
  readonly assertions?: boolean;
  readonly json?: boolean;
  readonly settings?: boolean;
  readonly trace?: string;
  readonly decisions?: string;
  readonly replay?: string;
  readonly strict?: boolean;
  readonly list?: boolean;
  readonly shrink?: boolean;
  readonly shrinkRuns?: string;
  readonly report?: string;
  readonly coverage?: string | boolean;
}

/** The parameters of a run. Plain data, so that it can be sent to worker threads. */
export interface SimPlan {
  /** A name, or the path of a module. */
  readonly scenario: string;
  readonly nodes: number | undefined;
  readonly duration: Micros | undefined;
  readonly overrides: Readonly<Record<string, string>>;
  readonly checkDeterminism: boolean;
  /** Whether core's own assertions are on. */
  readonly assertions: boolean;
}

export interface SimArguments {
  readonly plan: SimPlan;
  readonly simulation: Simulation;
  readonly firstSeed: number;
  readonly lastSeed: number;
  /** Whether to run many seeds and print a summary, instead of one seed and its report. */
  readonly many: boolean;
  readonly jobs: number;
  readonly json: boolean;
  /** Whether runs that have tested next to nothing fail. A replayed run was shrunk to do little. */
  readonly isStrict: boolean;
  /** Whether the report of one run lists its settings. */
  readonly settings: boolean;
  readonly trace: string | undefined;
  readonly decisions: string | undefined;
  readonly replay: DecisionFile | undefined;
  /** The file that `replay` was read from. */
  readonly replayFile: string | undefined;
  /** Whether to shrink a failing run. */
  readonly shrink: boolean;
  /** The budget for shrinking, in runs of the original length. */
  readonly shrinkRuns: number;
  /** CPU time. An explicit budget of runs lifts this limit. */
  readonly shrinkSecondsMax: number;
  /** Where to write the HTML report. */
  readonly page: string | undefined;
}

export const defaultScenario = "failover";
export const defaultShrinkRuns = 50;
/** Leaves time for the report within a minute. */
const shrinkSecondsMax = 40;
const jobsMax = 256;
const durationMax: Micros = 24 * 3_600 * 1_000_000;

/** @throws UsageError for the first invalid option. */
export async function parseSimArguments(raw: RawSimOptions): Promise<SimArguments> {
  const args = parseRunArguments(raw);
  return { ...args, simulation: await findSimulation(args.plan.scenario) };
}

/** The scenario that the options name, directly or through a decision file. */
export function scenarioName({ scenario, replay }: RawSimOptions): string {
  return scenario ?? (replay === undefined ? defaultScenario : readDecisions(replay).scenario);
}

/** Everything that does not depend on the scenario. @throws UsageError for the first invalid option. */
export function parseRunArguments(raw: RawSimOptions): Omit<SimArguments, "simulation"> {
  const replay = raw.replay === undefined ? undefined : readDecisions(raw.replay);
  const many = raw.seeds !== undefined;
  if (many && raw.seed !== undefined) throw new UsageError("--seed and --seeds cannot be used together");
  for (const name of ["trace", "decisions", "replay"] as const) {
    if (many && raw[name] !== undefined)
      throw new UsageError(`--${name} requires a single --seed, not --seeds`);
  }
  if (raw.report !== undefined && !fs.existsSync(path.dirname(raw.report)))
    throw new UsageError(`--report ${raw.report}: no such directory`);
  if (many && raw.shrink === true) throw new UsageError("--shrink requires a single --seed, not --seeds");
  if (replay !== undefined) checkReplay(raw, replay);
  const scenario = raw.scenario ?? replay?.scenario ?? defaultScenario;
  const seed = raw.seed === undefined ? (replay?.seed ?? 1) : parseSeed(raw.seed);
  const [firstSeed, lastSeed] = raw.seeds === undefined ? [seed, seed] : parseSeedRange(raw.seeds);
  return {
    plan: {
      scenario,
      nodes: raw.nodes === undefined ? replay?.nodes : parseNodes(raw.nodes),
      duration: raw.duration === undefined ? replay?.durationMicros : parseDuration(raw.duration),
      overrides: overridesOf(raw.override ?? []),
      checkDeterminism: raw.checkDeterminism === true,
      assertions: raw.assertions !== false,
    },
    firstSeed,
    lastSeed,
    many,
    jobs: raw.jobs === undefined ? 1 : parseJobs(raw.jobs),
    json: raw.json === true,
    isStrict: raw.strict ?? replay === undefined,
    settings: raw.settings === true,
    trace: raw.trace,
    decisions: raw.decisions,
    replay,
    replayFile: raw.replay,
    shrink: raw.shrink ?? ((raw.report ?? raw.shrinkRuns) !== undefined || shrinksByDefault(raw)),
    shrinkRuns: raw.shrinkRuns === undefined ? defaultShrinkRuns : parseShrinkRuns(raw.shrinkRuns),
    shrinkSecondsMax: raw.shrinkRuns === undefined ? shrinkSecondsMax : Number.POSITIVE_INFINITY,
    page: raw.report,
  };
}

/**
 * Shrink by default on a terminal, where a user wants to understand the failure. A replayed run has been
 * shrunk already.
 */
function shrinksByDefault({ seeds, json, replay }: RawSimOptions): boolean {
  return seeds === undefined && json !== true && replay === undefined && process.stdout.isTTY === true;
}

/** Converts the plan into the simulator's options. */
export function runOptionsOf(plan: SimPlan): RunOptions {
  const options: { -readonly [key in keyof RunOptions]: RunOptions[key] } = {
    overrides: plan.overrides,
    assertions: plan.assertions,
  };
  if (plan.nodes !== undefined) options.nodes = plan.nodes;
  if (plan.duration !== undefined) options.duration = plan.duration;
  return options;
}

function parseSeed(text: string): number {
  const seed = /^\d+$/.test(text) ? Number(text) : Number.NaN;
  if (!Number.isSafeInteger(seed)) {
    throw new UsageError(`--seed ${text}: a seed is a whole number from 0 to ${Number.MAX_SAFE_INTEGER}`);
  }
  return seed;
}

function parseSeedRange(text: string): [number, number] {
  const match = /^(\d+)\.\.(\d+)$/.exec(text);
  const range: [number, number] =
    match === null ? [Number.NaN, Number.NaN] : [Number(match[1]), Number(match[2])];
  if (!range.every(Number.isSafeInteger))
    throw new UsageError(`--seeds ${text}: expected a range such as 1..1000`);
  if (range[0] > range[1]) {
    throw new UsageError(
      `--seeds ${text}: the first seed is greater than the last. Did you mean ${range[1]}..${range[0]}?`,
    );
  }
  return range;
}

function parseJobs(text: string): number {
  const jobs = /^\d+$/.test(text) ? Number(text) : 0;
  if (jobs < 1 || jobs > jobsMax) {
    throw new UsageError(
      `--jobs ${text}: expected a whole number from 1 to ${jobsMax}; this machine has ${os.availableParallelism()} cores`,
    );
  }
  return jobs;
}

function parseShrinkRuns(text: string): number {
  if (!/^[1-9]\d{0,5}$/.test(text))
    throw new UsageError(`--shrink-runs ${text}: expected a whole number from 1 to 999999`);
  return Number(text);
}

function parseNodes(text: string): number {
  const nodes = nodeCounts.find((count) => String(count) === text);
  if (nodes === undefined) throw new UsageError(`--nodes ${text}: expected one of ${nodeCounts.join(", ")}`);
  return nodes;
}

function parseDuration(text: string): Micros {
  const duration = parseMicros(text);
  if (duration === undefined || duration < 1 || duration > durationMax) {
    const hint = /^\d+$/.test(text) ? ` Did you mean ${text}s?` : "";
    throw new UsageError(`--duration ${text}: expected a time such as 60s, 500ms or 2m.${hint}`);
  }
  return duration;
}

export function splitOverrides(list: readonly string[]): Readonly<Record<string, string>> {
  const overrides: Record<string, string> = {};
  for (const item of list) {
    const match = /^([^=]+)=(.*)$/.exec(item);
    if (match === null)
      throw new UsageError(`--override ${item}: expected a setting and a value, such as network.loss=0.1`);
    overrides[(match[1] as string).trim()] = match[2] as string;
  }
  return overrides;
}

function overridesOf(list: readonly string[]): Readonly<Record<string, string>> {
  const overrides = splitOverrides(list);
  try {
    parseOverrides(overrides);
  } catch (error) {
    if (!(error instanceof SettingError)) throw error;
    const hint = error.unknown ? `.${suggestion(error.path, knobPaths)}` : "";
    throw new UsageError(`--override: ${error.message}${hint}`);
  }
  return overrides;
}

function readDecisions(name: string): DecisionFile {
  let text: string;
  try {
    text = fs.readFileSync(name, "utf8");
  } catch (error) {
    throw new UsageError(`--replay ${name}: ${(error as Error).message}`);
  }
  const file = parseDecisionFile(text);
  if (typeof file === "string") throw new UsageError(`--replay ${name}: ${file}`);
  if (file.call !== undefined)
    throw new UsageError(`--replay ${name}: a test wrote it; run that test with QUORUMLOG_REPLAY=${name}`);
  const { scenario } = file;
  return isModule(scenario) ? { ...file, scenario: path.join(path.dirname(name), scenario) } : file;
}

/** A decision list belongs to one run, so reject options that select a different one. */
function checkReplay(raw: RawSimOptions, replay: DecisionFile): void {
  // A module may have moved.
  const moved =
    raw.scenario !== undefined && moduleOf(raw.scenario) !== undefined && isModule(replay.scenario);
  if (raw.scenario !== undefined && raw.scenario !== replay.scenario && !moved) {
    throw new UsageError(`--replay holds a run of ${replay.scenario}, not of ${raw.scenario}`);
  }
  if (raw.seed !== undefined && raw.seed !== String(replay.seed)) {
    throw new UsageError(`--replay holds a run of seed ${replay.seed}, not of seed ${raw.seed}`);
  }
}
