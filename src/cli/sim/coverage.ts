import * as fs from "node:fs";
import { scenarios } from "#scenarios/index";
import { count } from "../../explain/story/lines.ts";
import { ProgressLine } from "../../prod/platform/process/progress-line.ts";
import { UsageError } from "../../prod/platform/process/usage-error.ts";
import type { RunResult } from "../../sim/engine/scenario.ts";
import type { Interrupt } from "../command/interrupt.ts";
import { byFolder, coverageTable, unexecuted, unexecutedText } from "./coverage-report.ts";
import { type Coverage, mergeInto } from "./file-coverage.ts";
import { runInWorkers } from "./seed-workers.ts";
import { parseSimArguments, type RawSimOptions, type SimArguments } from "./sim-args.ts";
import { verdictExitCodes } from "./sim-report.ts";

const singleRunOptions = ["trace", "decisions", "replay", "report", "settings", "shrinkRuns"] as const;

/**
 * `quorumlog sim --coverage`: runs seeds of some or all scenarios, and reports what they executed of
 * `src/core`. @returns the exit code, or undefined if interrupted.
 */
export async function measureCoverage(raw: RawSimOptions, interrupt: Interrupt): Promise<number | undefined> {
  for (const name of singleRunOptions)
    if (raw[name] !== undefined)
      throw new UsageError(`--${name.replace("Runs", "-runs")} cannot be used with --coverage`);
  if (raw.shrink === true) throw new UsageError("--shrink cannot be used with --coverage");
  const prefix = typeof raw.coverage === "string" ? checkedPrefix(raw.coverage) : undefined;
  const names =
    raw.scenario?.match(/[^,]+/g)?.map((name) => name.trim()) ?? scenarios.map(({ name }) => name);
  const batches = await Promise.all(names.map((scenario) => parseSimArguments({ ...raw, scenario })));
  const { coverage, runs, failed } = await runAll(batches, interrupt);
  if (interrupt.requested) {
    process.stderr.write(`interrupted after ${count(runs, "run")}, of which ${failed.length} failed\n`);
    return undefined;
  }
  const folders = byFolder(coverage);
  const missed = unexecuted(coverage, prefix ?? "");
  const lines = [
    ...coverageTable(folders),
    "",
    ...(prefix === undefined
      ? ["To list what was not executed, name a folder: --coverage broker"]
      : missed.map(unexecutedText)),
    "",
    ...failed.map(
      ({ scenario, seed, violation }) =>
        `FAILED: --scenario ${scenario} --seed ${seed}: ${violation?.message}`,
    ),
    `${count(runs, "run")}, ${failed.length} failed`,
  ];
  const json = { runs, failed, folders, unexecuted: missed };
  process.stdout.write(`${raw.json === true ? JSON.stringify(json) : lines.join("\n")}\n`);
  return verdictExitCodes[failed[0]?.verdict ?? "pass"];
}

/** @returns the path relative to `src/core`. */
function checkedPrefix(path: string): string {
  const prefix = path.replace(/^(\.\/)?(src|dist)\/core\/?/, "").replace(/\.js$/, ".ts");
  if (!fs.existsSync(new URL(`../../core/${prefix.replace(/\.ts$/, ".js")}`, import.meta.url)))
    throw new UsageError(`--coverage ${path}: src/core has no such folder or file`);
  return prefix;
}

type Failed = Pick<RunResult, "scenario" | "seed" | "verdict"> & {
  readonly violation: RunResult["violation"];
};

async function runAll(
  batches: readonly SimArguments[],
  interrupt: Interrupt,
): Promise<{ readonly coverage: Coverage; readonly runs: number; readonly failed: readonly Failed[] }> {
  const measured = { coverage: new Map() as Coverage, runs: 0, failed: [] as Failed[] };
  const total = batches.reduce((sum, { firstSeed, lastSeed }) => sum + lastSeed - firstSeed + 1, 0);
  const progress = new ProgressLine();
  const add = ({ scenario, seed, verdict, violation }: RunResult): void => {
    if (verdict !== "pass") measured.failed.push({ scenario, seed, verdict, violation });
    measured.runs += 1;
    progress.showOnTerminal(() => `${measured.runs} of ${total} runs, ${measured.failed.length} failed`);
  };
  try {
    await runInWorkers(batches, interrupt, add, (coverage) => mergeInto(measured.coverage, coverage));
  } finally {
    progress.stop();
  }
  return measured;
}
