/** Runs a search for races in a child process, and reports it. `findRaces` and `quorumlog races` share this. */
import * as fs from "node:fs";
import * as path from "node:path";
import { failuresDirectory } from "../../explain/decision-file.ts";
import { count } from "../../explain/story/lines.ts";
import { ProgressLine } from "../../prod/platform/process/progress-line.ts";
import { withDebugger } from "../debugging.ts";
import type { RaceProgress } from "../guest/protocol.ts";
import type { RaceFinding, RaceResult } from "../guest/races/results.ts";
import { closeChildren } from "../pool.ts";
import { report } from "../report.ts";
import { SimulationError } from "../simulation-error.ts";
import { printable } from "../text.ts";
import { isFailed, runTrial, type Trial } from "../trial.ts";
import { parseRaceOptions, type RaceConfig, type RaceSummary, tolerances } from "./options.ts";
import { racesPage } from "./page.ts";
import { failureOf, isNote, racesText } from "./report.ts";

/** A shorter search writes no progress to a log. */
const quietLogMs = 15_000;

/** Where a search was started, and how to start it again. */
export interface RaceOrigin {
  /** The file that holds the options. */
  readonly file: string;
  /** The start of the names of the files. */
  readonly stem: string;
  /** Overrides the path of the page. */
  readonly page?: string | undefined;
  /** The shell command that repeats the search, or looks for one finding. */
  command(only?: string): string;
  /** How the user spells the option `accept`. */
  readonly acceptOption: string;
  /** Whether an abort reports what was found so far, instead of throwing. */
  readonly reportsWhenAborted?: boolean;
}

export interface RaceReport {
  readonly summary: RaceSummary;
  readonly text: string;
  readonly isFailed: boolean;
}

/** @throws OptionError for an invalid option, and SimulationError if the service or the script fails by itself. */
export async function searchRaces(options: unknown, origin: RaceOrigin): Promise<RaceReport> {
  const { stack = "" } = new Error();
  const given = await parseRaceOptions(options, origin.file);
  const config = { ...given, ...withDebugger(given) };
  const result = await resultOf(config, origin, stack);
  const only = config.plan.races?.only;
  const isAccepted = (finding: RaceFinding): boolean => hasName(finding, config.accept);
  const isRefused = result.unrestored.some((name) => !config.accept.includes(name));
  const isComplete =
    !isRefused && result.pairs.remaining === 0 && result.error === undefined && only === undefined;
  const unused = config.accept.filter(
    (name) =>
      isComplete &&
      !Object.values<string>(tolerances).includes(name) &&
      !result.unrestored.includes(name) &&
      !result.findings.some((finding) => hasName(finding, [name])),
  );
  const incomplete = [
    ...(result.pairs.notJudged.length > 0 ? [tolerances.unjudged] : []),
    ...(result.pairs.remaining > 0 && only === undefined ? [tolerances.unreached] : []),
    ...result.unrestored,
  ].filter((name) => !config.accept.includes(name));
  const isReplayOpen = only !== undefined && result.pairs.remaining > 0 && result.findings.length === 0;
  let summary: RaceSummary = {
    ...(isReplayOpen && { error: "It has not tried all pairs that can show this finding." }),
    ...result,
    findings: result.findings.filter((finding) => !isAccepted(finding)),
    accepted: result.findings.filter(isAccepted),
    incomplete,
    warnings: [
      ...result.warnings,
      ...(only === undefined ? [] : [`Only ${JSON.stringify(only)} was looked for.`]),
      ...unused.map((name) => `${origin.acceptOption}: ${JSON.stringify(name)} was not found, so remove it.`),
    ],
  };
  if (summary.findings.some((finding) => !isNote(finding)) || origin.page !== undefined) {
    const page =
      origin.page ??
      path.join(failuresDirectory, `${origin.stem}-races`.replace(/\W+/g, "-").concat(".html"));
    try {
      fs.mkdirSync(path.dirname(page), { recursive: true });
      fs.writeFileSync(page, racesPage(config.plan.name, summary, origin));
      summary = { ...summary, page };
    } catch (error) {
      summary = {
        ...summary,
        warnings: [...summary.warnings, `Cannot write ${page}: ${(error as Error).message}`],
      };
    }
  }
  return {
    summary,
    text: racesText(summary, origin, only),
    isFailed: failureOf(summary) !== undefined,
  };
}

function hasName({ name, otherNames }: RaceFinding, names: readonly string[]): boolean {
  return [name, ...otherNames].some((one) => names.includes(one));
}

async function resultOf(config: RaceConfig, origin: RaceOrigin, stack: string): Promise<RaceResult> {
  let latest: RaceResult | undefined;
  const startedAt = performance.now();
  const describe = (): string | undefined =>
    process.stderr.isTTY || performance.now() - startedAt > quietLogMs
      ? progressText(config.plan.name, latest)
      : undefined;
  let line = new ProgressLine(describe);
  const onProgress = (progress: RaceProgress): void => {
    const known = latest?.findings ?? [];
    latest = { findings: known, ...progress };
    const news = latest.findings.filter(
      (finding) =>
        !isNote(finding) &&
        !hasName(finding, config.accept) &&
        !known.some((one) => one.name === finding.name && !isNote(one)),
    );
    if (news.length === 0) return;
    line.stop();
    for (const { name } of news)
      process.stderr.write(`${config.plan.name}: found ${printable(JSON.stringify(name))}\n`);
    line = new ProgressLine(describe);
  };
  let trial: Trial;
  try {
    trial = await runTrial({ ...config, onProgress }, { seed: config.firstSeed });
  } catch (error) {
    if (config.signal.aborted && origin.reportsWhenAborted && latest !== undefined) return latest;
    throw error;
  } finally {
    line.stop();
    if (config.flags.some((flag) => flag.startsWith("--inspect"))) closeChildren(config);
  }
  if (!isFailed(trial)) return trial.outcome?.returned?.value as RaceResult;
  const shrunk = { trial, runs: 0, minimal: false };
  const described = report(
    config,
    { ...origin, command: () => origin.command() },
    { failed: trial, shrunk, replayed: undefined },
  );
  // What was found before the run failed still holds.
  if (latest === undefined || latest.findings.every(isNote))
    throw new SimulationError({ failed: trial, shrunk, ...described }, stack);
  return { ...latest, error: trial.problem.message };
}

function progressText(name: string, result: RaceResult | undefined): string {
  if (result === undefined) return `${name}: starting the service and recording the script`;
  const { pairs, trials, findings } = result;
  return `${name}: ${count(pairs.tried, "pair")} tried, ${pairs.remaining} unfinished, ${count(trials, "trial")}, ${count(findings.length, "finding")}`;
}
