import type { Micros } from "../core/base/units.ts";
import type { MachineCounts, RunResult } from "../sim/engine/scenario.ts";
import { calmSettings, type FaultSettings, type KnobPath, knobPaths } from "../sim/faults/settings.ts";
import type { Decision } from "../sim/world/decisions.ts";

const decisionFormat = 1;
/** Per kind, because their addresses share a subnet. */
const machinesMax = 250;

/** The names that settings have in the files of releases up to 0.3. */
const formerSettings: ReadonlyMap<string, KnobPath> = new Map([
  ["nemesis.rot", "nemesis.corruptLog"],
  ["nemesis.rotTail", "nemesis.corruptSuffix"],
  ["nemesis.closedRot", "nemesis.corruptAfterShutdown"],
  ["nemesis.cutTail", "nemesis.crashDuringTruncation"],
  ["nemesis.lostCut", "nemesis.loseTruncation"],
  ["nemesis.mendingError", "nemesis.repairError"],
  ["nemesis.lostMending", "nemesis.loseRepair"],
  ["nemesis.outrun", "nemesis.delayVoteRequests"],
  ["nemesis.rivalTails", "nemesis.divergentSuffixes"],
  ["nemesis.muteHeir", "nemesis.isolateTransferee"],
  ["nemesis.crowd", "nemesis.sessionStorm"],
  ["nemesis.lull", "nemesis.idleClients"],
  ["nemesis.orderlyRestart", "nemesis.gracefulRestart"],
  ["nemesis.formerAnswers", "nemesis.staleTermResponses"],
  ["nemesis.heldAnswers", "nemesis.delayHeartbeatResponses"],
  ["nemesis.foundingCrash", "nemesis.crashDuringBootstrap"],
  ["nemesis.secondProcess", "nemesis.duplicateProcess"],
]);

interface Regression {
  /** A hash of the hosts and the faults. */
  readonly setup: string;
  /** A hash of the failure. */
  readonly symptom: string;
  /** The seed that failed, before shrinking. */
  readonly foundBy: number;
  /** Of the simulated network and databases. Release 0.4 wrote none. */
  readonly revision?: number;
}

/** A replayable run: its settings, and every random decision that departed from the default. */
export interface DecisionFile {
  readonly format: number;
  /** A scenario name, or the path of a module relative to this file. */
  readonly scenario: string;
  /** Identifies the `simulate` call that made the run, if a test did. */
  readonly call?: string | undefined;
  /** Set if `simulate` replays it as a regression test. */
  readonly regression?: Regression | undefined;
  readonly seed: number;
  readonly nodes: number;
  /** Machines of a service. For files that predate this field, the seed picks the counts. */
  readonly roles?: MachineCounts;
  readonly durationMicros: Micros;
  /** That of the recorded run. */
  readonly traceHash?: string;
  readonly settings: FaultSettings;
  readonly decisions: readonly Decision[];
}

/** JSON with one decision per line, so that deleting a line removes a decision. */
export function formatDecisionFile(
  result: Pick<RunResult, "seed" | "nodes" | "roles" | "traceHash" | "settings" | "decisions">,
  {
    scenario,
    call,
    regression,
    durationMicros,
  }: Pick<DecisionFile, "scenario" | "call" | "regression" | "durationMicros">,
): string {
  const head = [
    `"format": ${decisionFormat}`,
    `"scenario": ${JSON.stringify(scenario)}`,
    ...(call === undefined ? [] : [`"call": ${JSON.stringify(call)}`]),
    ...(regression === undefined ? [] : [`"regression": ${JSON.stringify(regression)}`]),
    `"seed": ${result.seed}`,
    `"nodes": ${result.nodes}`,
    ...(Object.keys(result.roles).length === 0 ? [] : [`"roles": ${JSON.stringify(result.roles)}`]),
    `"durationMicros": ${durationMicros}`,
    `"traceHash": ${JSON.stringify(result.traceHash)}`,
    `"settings": ${JSON.stringify(result.settings)}`,
  ];
  const lines = (result.decisions ?? []).map((decision) => `    ${JSON.stringify(decision)}`);
  const list = lines.length === 0 ? "[]" : `[\n${lines.join(",\n")}\n  ]`;
  return `{\n  ${head.join(",\n  ")},\n  "decisions": ${list}\n}\n`;
}

/**
 * @returns the file, or a description of what is wrong with it. Tolerates a trailing comma left by an edit.
 */
export function parseDecisionFile(text: string): DecisionFile | string {
  let value: unknown;
  try {
    value = JSON.parse(text.replace(/^\uFEFF/, "").replace(/,(\s*)\]/g, "$1]"));
  } catch (error) {
    return `it is not JSON: ${(error as Error).message}`;
  }
  if (typeof value !== "object" || value === null) return "it is not a list of decisions";
  const file = value as { readonly [field in keyof DecisionFile]?: unknown };
  if (file.format !== decisionFormat)
    return `its format is ${JSON.stringify(file.format)}, but this program reads format ${decisionFormat}`;
  if (typeof file.scenario !== "string") return "scenario is missing";
  for (const field of ["seed", "nodes", "durationMicros"] as const) {
    if (!Number.isSafeInteger(file[field])) return `${field} is missing`;
  }
  if (!Array.isArray(file.decisions)) return "decisions is missing";
  for (const decision of file.decisions as Partial<Decision>[]) {
    if (typeof decision?.kind !== "string" || typeof decision.key !== "string") {
      return `a decision needs a kind and a key: ${JSON.stringify(decision)}`;
    }
  }
  if (file.roles !== undefined && !isCounts(file.roles))
    return `roles must be machine counts from 0 to ${machinesMax}`;
  const settings = settingsOf(file.settings);
  if (typeof settings === "string") return settings;
  return { ...(file as DecisionFile), settings };
}

function isCounts(value: unknown): value is MachineCounts {
  if (typeof value !== "object" || value === null) return false;
  return Object.values(value).every(
    (count) => Number.isSafeInteger(count) && count >= 0 && count <= machinesMax,
  );
}

function settingsOf(value: unknown): FaultSettings | string {
  if (typeof value !== "object" || value === null) return "settings is missing";
  const found = Object.fromEntries(
    Object.entries(value).map(([path, setting]) => [formerSettings.get(path) ?? path, setting]),
  );
  const settings = calmSettings();
  for (const path of knobPaths) {
    // A file that predates a setting was written by a run without it.
    const setting = found[path] ?? settings[path];
    if (typeof setting !== "number") return `the setting ${path} is not a number`;
    settings[path] = setting;
  }
  return settings;
}

/** Where failing runs are saved, relative to the working directory. */
export const failuresDirectory = "failures";
