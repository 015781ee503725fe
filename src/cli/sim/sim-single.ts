import * as fs from "node:fs";
import * as path from "node:path";
import { performance } from "node:perf_hooks";
import { formatDecisionFile } from "../../explain/decision-file.ts";
import type { PageOptions } from "../../explain/page/page.ts";
import { Story } from "../../explain/story/story.ts";
import { ProgressLine } from "../../prod/platform/process/progress-line.ts";
import { UsageError } from "../../prod/platform/process/usage-error.ts";
import { scenarioOf } from "../../sim/engine/effective.ts";
import type { RunOptions, RunResult } from "../../sim/engine/scenario.ts";
import { traceEnd, traceHeader, traceLine } from "../../sim/engine/trace-json.ts";
import type { SimRun } from "../../sim/run.ts";
import type { Interrupt } from "../command/interrupt.ts";
import { writeFully } from "../command/output-fault.ts";
import { progressOf } from "./run-progress.ts";
import { runOptionsOf, type SimArguments } from "./sim-args.ts";
import { jsonOf, replayCommand, report, verdictExitCodes } from "./sim-report.ts";
import { simulateSeed } from "./sim-seed.ts";
import { isModule } from "./simulation.ts";
import { Untested } from "./untested.ts";

/** A trace file, written in blocks. */
class TraceFile {
  private readonly file: number;
  private readonly what: string;
  private lines: string[] = [];
  private chars = 0;

  constructor(path: string) {
    this.file = openForWriting("--trace", path);
    this.what = `--trace ${path}`;
  }

  line(text: string): void {
    this.lines.push(text);
    this.chars += text.length;
    if (this.chars > 1 << 20) this.flush();
  }

  close(): void {
    this.flush();
    fs.closeSync(this.file);
  }

  private flush(): void {
    if (this.lines.length > 0) writeFully(this.file, this.what, `${this.lines.join("\n")}\n`);
    this.lines = [];
    this.chars = 0;
  }
}

function openForWriting(option: string, path: string): number {
  try {
    return fs.openSync(path, "w");
  } catch (error) {
    throw new UsageError(`${option} ${path}: ${(error as Error).message}`);
  }
}

async function writePage(
  args: SimArguments,
  { result, run, story }: Ended,
  others: Pick<PageOptions, "short" | "seeds">,
): Promise<void> {
  const { page } = await import("../../explain/page/page.ts");
  const { seed, nodes } = result;
  const file = openForWriting("--report", args.page ?? "");
  const text = page({
    ...others,
    run: {
      result,
      moments: story.remembered,
      course: story.course,
      histories: run.histories,
      summary: story.summary(result, run.histories),
    },
    nodes: run.cluster.machines,
    summary: scenarioOf(args.simulation.scenario, seed, nodes).summary,
    command: replayCommand(args.plan, seed, args.replayFile),
  });
  writeFully(file, `--report ${args.page}`, text);
  fs.closeSync(file);
}

/** A decision file names a module by relative path, so that the two can be moved together. */
function relativeScenario(file = "", scenario: string): string {
  return isModule(scenario) ? path.relative(path.dirname(file), scenario) : scenario;
}

function headerOf(run: SimRun, scenario: string): string {
  return traceHeader({
    scenario,
    seed: run.seed,
    nodes: run.cluster.machines,
    groups: run.groupNames,
    durationMicros: run.duration,
    settings: run.settings,
  });
}

/** A finished run, and the data for its report. */
interface Ended {
  readonly result: RunResult;
  readonly run: SimRun;
  readonly story: Story;
  readonly wallMs: number;
}

/**
 * `quorumlog sim --seed N`: runs one seed and prints its report.
 * @param seeds set if this is one seed of a batch. The summary has been printed already, so only the page is
 * written.
 * @returns the exit code, or undefined if interrupted.
 */
export async function simulateOne(
  args: SimArguments,
  interrupt: Interrupt,
  seeds?: PageOptions["seeds"],
): Promise<number | undefined> {
  const decisions = args.decisions === undefined ? undefined : openForWriting("--decisions", args.decisions);
  const ended = await runOne(args, interrupt);
  if (ended === undefined) return undefined;
  const { result, run, story, wallMs } = ended;
  const { histories, duration } = run;
  if (decisions !== undefined) {
    const scenario = relativeScenario(args.decisions, args.plan.scenario);
    const text = formatDecisionFile(result, { scenario, durationMicros: duration });
    writeFully(decisions, `--decisions ${args.decisions}`, text);
    fs.closeSync(decisions);
  }
  const short = args.shrink
    ? await (await import("./shorten.ts")).shorten(args, { result, duration, interrupt })
    : undefined;
  if (args.page !== undefined) await writePage(args, ended, { short: short?.run, seeds });
  if (seeds !== undefined) return verdictExitCodes[result.verdict];
  const untested = new Untested(args.plan.overrides);
  untested.add(result);
  const verdict = args.isStrict && untested.isInsufficient ? "untested" : result.verdict;
  process.stdout.write(
    args.json
      ? `${JSON.stringify({ ...jsonOf(result, wallMs), verdict, ...short?.json })}\n`
      : report({ result, verdict, wallMs, args, story, histories, short: short?.lines }),
  );
  untested.warn(args.isStrict);
  return verdictExitCodes[verdict];
}

/** Runs the seed and writes its trace. @returns undefined if interrupted. */
async function runOne(args: SimArguments, interrupt: Interrupt): Promise<Ended | undefined> {
  const { plan, simulation, firstSeed: seed } = args;
  const trace = args.trace === undefined ? undefined : new TraceFile(args.trace);
  const story = new Story();
  const needsStory = !args.json || args.page !== undefined;
  let header = (): void => undefined;
  let current: SimRun | undefined;
  const progress = new ProgressLine();
  const options = recorded(args);
  // The header needs the run, which already emits events while it is being constructed.
  if (trace !== undefined || needsStory)
    options.listener = (event) => {
      header();
      if (needsStory) story.listen(event);
      trace?.line(traceLine(event));
    };
  const started = performance.now();
  const result = await simulateSeed(simulation, seed, {
    run: options,
    checkDeterminism: plan.checkDeterminism,
    stopped: () => {
      progress.showOnTerminal(() => progressOf(current));
      return interrupt.requested;
    },
    onStart: (run) => {
      current = run;
      story.withNames = (text) => run.world.network.withNames(text);
      header = () => {
        header = () => undefined;
        trace?.line(headerOf(run, plan.scenario));
      };
      header();
    },
  });
  progress.stop();
  if (result !== undefined) trace?.line(traceEnd(result));
  trace?.close();
  if (result !== undefined && current !== undefined)
    return { result, run: current, story, wallMs: performance.now() - started };
  process.stderr.write("interrupted\n");
  return undefined;
}

/** The options of the run, with the decisions to replay or record. */
function recorded({ plan, replay, decisions, shrink }: SimArguments): {
  -readonly [key in keyof RunOptions]: RunOptions[key];
} {
  const options = runOptionsOf(plan);
  if (replay !== undefined) {
    const { settings, roles = {} } = replay;
    return { ...options, decisions: replay.decisions, settings, roles };
  }
  return decisions !== undefined || shrink ? { ...options, decisions: "record" } : { ...options };
}
