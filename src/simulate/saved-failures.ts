/** Replays the decision files of earlier failures, as regression tests. */

import { createHash } from "node:crypto";
import * as fs from "node:fs";
import * as path from "node:path";
import { type DecisionFile, failuresDirectory, parseDecisionFile } from "../explain/decision-file.ts";
import type { Config } from "./config.ts";
import type { Gap } from "./gaps.ts";
import type { Plan, RunOutcome } from "./guest/protocol.ts";
import { isDirectory } from "./mounts.ts";
import type { Origin } from "./report.ts";
import { signatureOf } from "./shrinking.ts";
import { isFrame } from "./text.ts";
import { type FailedTrial, isFailed, type Parameters, type Problem, runTrial } from "./trial.ts";

/** A decision file, and the path that it was read from. */
export interface Replay {
  readonly path: string;
  readonly file: DecisionFile;
}

export interface Regressions {
  /** The paths of the files whose runs now pass. */
  readonly replayed: string[];
  /** The files that could not be replayed as they were saved. */
  readonly gaps: Gap[];
  readonly recurred?: { readonly path: string; readonly trial: FailedTrial; readonly foundBy: number };
}

/** Increase it when the simulated world behaves differently, so that saved faults may have another effect. */
const revision = 1;

/** Explains why a file's run may pass although its bug is not fixed. */
export function outdatedNote({ regression }: DecisionFile): string | undefined {
  if (regression === undefined || regression.revision === revision) return undefined;
  return "was saved by an earlier release, whose TCP timeouts and databases differed from Linux and the real servers, so its faults may no longer reach the bug";
}

export function replayParameters({ seed, durationMicros, settings, decisions }: DecisionFile): Parameters {
  return { seed, duration: durationMicros, settings, decisions };
}

/** What a decision file needs to serve as a regression test. It holds no paths, so it works in any checkout. */
export function regressionFields(plan: Plan, problem: Problem, foundBy: number): DecisionFile["regression"] {
  return { setup: setupHash(plan), symptom: symptomHash(problem), foundBy, revision };
}

export function holdsOtherRegression(name: string, { seed, decisions }: RunOutcome): boolean {
  const file = fs.existsSync(name) ? parseDecisionFile(fs.readFileSync(name, "utf8")) : undefined;
  return (
    typeof file === "object" &&
    file.regression !== undefined &&
    JSON.stringify([file.seed, file.decisions]) !== JSON.stringify([seed, decisions])
  );
}

export async function replaySaved(
  config: Config,
  { stem, call }: Pick<Origin, "stem" | "call">,
): Promise<Regressions> {
  const result: Regressions = { replayed: [], gaps: [] };
  const pattern = new RegExp(`^${`${stem}-`.replace(/\W+/g, "-")}\\d+(-[\\da-f]+)?\\.json$`);
  const names = isDirectory(failuresDirectory) ? fs.readdirSync(failuresDirectory) : [];
  for (const name of names.filter((name) => pattern.test(name)).sort()) {
    const saved = path.join(failuresDirectory, name);
    const file = parseDecisionFile(fs.readFileSync(saved, "utf8"));
    if (typeof file === "object" && file.regression === undefined) continue;
    // The hash in the name of a test's file may look like a seed of the module with the same name.
    if (typeof file === "object" && call === undefined && file.call !== undefined) continue;
    // The file would inject faults that the test no longer asks for.
    if (typeof file === "string" || file.regression?.setup !== setupHash(config.plan)) {
      const why =
        typeof file === "string"
          ? file
          : "the hosts or the faults have changed, or a setup was added or removed";
      result.gaps.push({ name, text: `${saved} was not replayed: ${why}. Delete it if it is obsolete.` });
      continue;
    }
    const parameters = replayParameters(file);
    let trial = await runTrial(config, parameters);
    // A shrunk run may be too short for a later check, such as one that enough requests succeeded.
    if (isFailed(trial) && symptomHash(trial.problem) !== file.regression.symptom) {
      const whole = await runTrial(config, { ...parameters, duration: config.plan.duration });
      if (!isFailed(whole)) trial = whole;
    }
    if (isFailed(trial))
      return { ...result, recurred: { path: saved, trial, foundBy: file.regression.foundBy } };
    result.replayed.push(saved);
    const outdated = trial.outcome?.traceHash === file.traceHash ? undefined : outdatedNote(file);
    if (outdated !== undefined)
      result.gaps.push({
        name,
        text: `${saved} passes, but ${outdated}. Delete it, and rely on the seeds, or save it again with the fix reverted.`,
      });
  }
  return result;
}

/** Adding a stand-in or changing an interval does not make a saved run invalid. */
function setupHash({
  hosts,
  metadata,
  faults,
  nemesis,
  targets,
  databaseFaults,
  requestFaults,
  setup,
}: Plan): string {
  const exposed = hosts.filter(({ isSpared }) => isSpared !== true).map(({ name }) => name);
  return hash(
    JSON.stringify([
      exposed.sort(),
      metadata,
      faults,
      Object.keys({ ...nemesis, ...databaseFaults, ...requestFaults }),
      targets,
      // The hashes in the files of release 0.4 lack it.
      ...(setup === undefined ? [] : ["setup"]),
    ]),
  );
}

/** Without stack frames, which change with every edit. */
function symptomHash(problem: Problem): string {
  return hash(
    signatureOf({ ...problem, detail: problem.detail.split("\n").find((line) => !isFrame(line)) ?? "" }),
  );
}

function hash(text: string): string {
  return createHash("sha256").update(text).digest("hex").slice(0, 12);
}
