/** `quorumlog sim --scenario FILE`, where the file exports the options of `simulate`. */
import * as fs from "node:fs";
import * as path from "node:path";
import { performance } from "node:perf_hooks";
import { count } from "../../explain/story/lines.ts";
import { simulatorFrom } from "../../prod/platform/process/invocation.ts";
import { quoted } from "../../prod/platform/process/platform.ts";
import { ProgressLine } from "../../prod/platform/process/progress-line.ts";
import { UsageError } from "../../prod/platform/process/usage-error.ts";
import { type Config, parseOptions } from "../../simulate/config.ts";
import { withEnvironment } from "../../simulate/environment.ts";
import { excerpt } from "../../simulate/excerpt.ts";
import { execute, type Result } from "../../simulate/execute.ts";
import { faultGroups } from "../../simulate/fault-groups.ts";
import { faultFields } from "../../simulate/faults.ts";
import { page } from "../../simulate/page.ts";
import { SelfTestError } from "../../simulate/pool.ts";
import type { Origin } from "../../simulate/report.ts";
import type { Replay } from "../../simulate/saved-failures.ts";
import { stepsOf } from "../../simulate/steps.ts";
import type { FailureKind } from "../../simulate/trial.ts";
import { fieldsOf, OptionError } from "../../simulate/values.ts";
import type { Interrupt } from "../command/interrupt.ts";
import { prodScenarios } from "./prod-scenarios.ts";
import { parseRunArguments, type RawSimOptions, splitOverrides } from "./sim-args.ts";
import { type CommandVerdict, verdictExitCodes, verdictText } from "./sim-report.ts";
import { moduleOf } from "./simulation.ts";

const verdicts: { readonly [kind in FailureKind]: CommandVerdict } = {
  check: "safety",
  assertion: "safety",
  history: "safety",
  client: "safety",
  timeout: "liveness",
  hang: "liveness",
  idle: "untested",
  untested: "untested",
  nondeterminism: "nondeterminism",
  exit: "crash",
  refused: "crash",
  abort: "crash",
  simulator: "crash",
};

/** @param options what the module exports. @returns the exit code, or undefined if interrupted. */
export async function simulateModule(
  { scenario, options }: { readonly scenario: string; readonly options: unknown },
  raw: RawSimOptions,
  interrupt: Interrupt,
): Promise<number | undefined> {
  const { config, replay } = await configure(scenario, options, raw);
  const origin = originOf(scenario, config, raw);
  const controller = new AbortController();
  if (interrupt.requested) controller.abort();
  interrupt.onRequest(() => controller.abort());
  const signal = AbortSignal.any([config.signal, controller.signal]);
  const line = new ProgressLine();
  const started = performance.now();
  let result: Result;
  try {
    const progress = (text: string): void => line.showOnTerminal(() => text);
    result = await execute({ ...config, signal }, origin, { replay, mayDebug: true, progress }).finally(() =>
      line.stop(),
    );
  } catch (error) {
    if (error instanceof OptionError) throw new UsageError(error.message);
    if (!interrupt.requested && !(error instanceof SelfTestError)) throw error;
    process.stderr.write(
      interrupt.requested ? "interrupted\n" : `quorumlog sim: ${(error as Error).message}\n`,
    );
    return interrupt.requested ? undefined : verdictExitCodes.crash;
  }
  const { failure, first, warnings } = result;
  const { plan } = config;
  if (failure === undefined && raw.report !== undefined && first?.outcome !== undefined) {
    const { outcome } = first;
    const { seed } = outcome;
    const command = origin.command(replay === undefined ? { seed } : { replay: replay.path });
    writePage(raw.report, page({ plan, seed, outcome, steps: stepsOf(outcome.timeline), command }));
  }
  const verdict = failure === undefined ? "pass" : verdicts[failure.failed.problem.kind];
  const wallMs = Math.round(performance.now() - started);
  for (const warning of warnings) process.stderr.write(`warning: ${warning}\n`);
  const json = { scenario: plan.name, verdict, wallMs, ...jsonOf(result) };
  const text =
    failure === undefined ? passedText(result, wallMs) : `${verdictText(verdict)}  ${failure.text}`;
  process.stdout.write(`${raw.json === true ? JSON.stringify(json) : text}\n`);
  return verdictExitCodes[verdict];
}

/** The module's options, changed by those of the command line. */
async function configure(
  scenario: string,
  exported: unknown,
  raw: RawSimOptions,
): Promise<{ readonly config: Config; readonly replay: Replay | undefined }> {
  const refused = [
    ...(["nodes", "trace", "decisions", "settings", "coverage"] as const).filter(
      (name) => raw[name] !== undefined,
    ),
    ...(raw.assertions === false ? ["no-assertions"] : []),
  ];
  if (refused.length > 0)
    throw new UsageError(
      `--${refused[0]} does not apply to ${scenario}, which exports the options of simulate()`,
    );
  const { override = [], shrink, ...rest } = raw;
  const args = parseRunArguments(rest);
  const replay = args.replay && { file: args.replay, path: args.replayFile ?? "" };
  if (replay !== undefined && (override.length > 0 || raw.duration !== undefined))
    throw new UsageError(
      "--replay uses the settings and the duration in its file: remove --override and --duration",
    );
  const overrides = Object.entries(splitOverrides(override)).map(([name, value]) => [
    name.replace(/^nemesis\./, ""),
    value,
  ]);
  let config: Config;
  try {
    const options = fieldsOf("the exported simulation", exported);
    const faults = { ...faultFields(options["faults"] ?? {}) };
    for (const [name = "", value] of overrides) {
      const { hosts } = Object(faults[name]);
      faults[name] = hosts === undefined ? value : { every: value, hosts };
    }
    config = await parseOptions({ ...options, faults }, fs.realpathSync(moduleOf(scenario) ?? scenario));
    if ((raw.seed ?? raw.seeds) === undefined) config = withEnvironment(config);
  } catch (error) {
    if (!(error instanceof OptionError)) throw error;
    throw new UsageError(
      `--scenario ${scenario}${override.length > 0 ? " with --override" : ""}: ${error.message}`,
    );
  }
  // One seed need not have every fault of the module, and the built-in scenarios have rare ones.
  const mayMissFaults = raw.seed !== undefined || prodScenarios.some(({ name }) => name === scenario);
  const shrinks = shrink ?? (raw.shrinkRuns !== undefined || (config.shrinkRuns > 0 && replay === undefined));
  const budget = raw.shrinkRuns === undefined ? config.shrinkRuns || args.shrinkRuns : args.shrinkRuns;
  config = {
    ...config,
    ...((raw.seed ?? raw.seeds) !== undefined && {
      firstSeed: args.firstSeed,
      lastSeed: args.lastSeed,
      isPinned: true,
      isExcerpt: raw.seed !== undefined,
    }),
    ...(mayMissFaults && { requiredFaults: overrides.map(([name = ""]) => name) }),
    ...(raw.jobs !== undefined && { jobs: args.jobs }),
    plan: { ...config.plan, duration: args.plan.duration ?? config.plan.duration },
    isStrict: raw.strict ?? config.isStrict,
    shrinkRuns: shrinks ? budget : 0,
    checkDeterminism: config.checkDeterminism || args.plan.checkDeterminism,
  };
  return { config, replay };
}

function originOf(scenario: string, { plan }: Config, raw: RawSimOptions): Origin {
  const flags = [
    ...(raw.duration === undefined ? [] : ["--duration", raw.duration]),
    ...(raw.override ?? []).flatMap((override) => ["--override", override]),
    ...(raw.strict === undefined ? [] : [raw.strict ? "--strict" : "--no-strict"]),
    ...(raw.checkDeterminism === true ? ["--check-determinism"] : []),
  ];
  return {
    file: path.resolve(moduleOf(scenario) ?? scenario),
    stem: plan.name,
    page: raw.report,
    command: (run) => {
      const args =
        "seed" in run
          ? ["--scenario", scenario, "--seed", String(run.seed), ...flags]
          : ["--replay", run.replay];
      return `${simulatorFrom(process.cwd())} ${args.map(quoted).join(" ")}`;
    },
  };
}

function writePage(file: string, html: string): void {
  try {
    fs.writeFileSync(file, html);
  } catch (error) {
    throw new UsageError(`--report ${file}: ${(error as Error).message}`);
  }
}

function passedText({ runs, first, report }: Result, wallMs: number): string {
  const sum = (field: "simulatedSeconds" | "requests"): number =>
    runs.reduce((total, run) => total + run[field], 0);
  const outcome = runs.length === 1 ? first?.outcome : undefined;
  const what = outcome === undefined ? count(runs.length, "seed") : `Seed ${outcome.seed}`;
  const hash = outcome === undefined ? "" : `; trace hash ${outcome.traceHash}`;
  const times = `${sum("simulatedSeconds").toFixed(1)} s simulated in ${(wallMs / 1e3).toFixed(1)} s`;
  const timeline = excerpt(stepsOf(outcome?.timeline ?? []));
  return [
    ...(timeline.length === 0 ? [] : [...timeline, ""]),
    `${verdictText("pass")}  ${what} passed, with ${count(sum("requests"), "HTTP request")}; ${times}${hash}`,
    `      ${report}`,
  ].join("\n");
}

function jsonOf({ runs, warnings, sometimes, replayed, report, accepted, failure }: Result): object {
  // The client's value may have no JSON form.
  const passed = runs.map(({ value: _, ...run }) => run);
  if (failure === undefined)
    return { passed, warnings, sometimes, replayed, report, accepted, failure: null };
  const { failed, shrunk, page, replay } = failure;
  const { kind, host, message, detail, at } = failed.problem;
  const faults = faultGroups(shrunk.trial.outcome?.decisions ?? []).length;
  const violation = {
    seed: failed.parameters.seed,
    kind,
    host,
    message,
    detail,
    atMicros: at,
    traceHash: failed.outcome?.traceHash,
  };
  const size = shrunk.runs === 0 ? null : { faults, runs: shrunk.runs, minimal: shrunk.minimal };
  return { passed, warnings, failure: { ...violation, shrunk: size, page, replay } };
}
