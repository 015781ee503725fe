import type { Micros } from "../../core/base/units.ts";
import { Messages } from "../../explain/page/messages.ts";
import type { ShortRun } from "../../explain/page/page.ts";
import { CausalChain } from "../../explain/story/causal-chain.ts";
import { count, wrapped } from "../../explain/story/lines.ts";
import { Story } from "../../explain/story/story.ts";
import { simulatorFrom } from "../../prod/platform/process/invocation.ts";
import { quoted } from "../../prod/platform/process/platform.ts";
import type { RunResult } from "../../sim/engine/scenario.ts";
import type { SimRun } from "../../sim/run.ts";
import type { Candidate } from "../../sim/shrink/shrink.ts";
import type { Interrupt } from "../command/interrupt.ts";
import { type Smallest, shrinkRun } from "./shrinking.ts";
import { type ShrunkFiles, writeShrunk } from "./shrunk-files.ts";
import type { SimArguments } from "./sim-args.ts";
import { simulateSeed } from "./sim-seed.ts";

/** The result of shrinking a failed run, as text and for `--json`. */
export interface Shortened {
  readonly lines: readonly string[];
  readonly json: object;
  readonly run: ShortRun;
}

/**
 * Shrinks a failed run and describes the smaller failure. Undefined if the run did not fail, or does not fail
 * reproducibly.
 */
export async function shorten(
  args: SimArguments,
  {
    result,
    duration,
    interrupt,
  }: { readonly result: RunResult; readonly duration: Micros; readonly interrupt: Interrupt },
): Promise<Shortened | undefined> {
  const { violation, decisions = [] } = result;
  if (violation === undefined || result.verdict === "nondeterminism") return undefined;
  const { seed, nodes, roles, settings } = result;
  const found = { seed, nodes, roles, duration, settings, decisions };
  const smallest = await shrinkRun(args, { ...result, violation }, { found, interrupt });
  const story = new Story(true);
  let run: SimRun | undefined;
  let messages: Messages | undefined;
  let chain: CausalChain | undefined;
  const again = await simulateSeed(args.simulation, smallest.seed, {
    run: {
      ...optionsOf(smallest),
      assertions: args.plan.assertions,
      listener: (event) => story.listen(event),
    },
    checkDeterminism: false,
    onStart: (begun) => {
      run = begun;
      story.withNames = (text) => begun.world.network.withNames(text);
      messages = new Messages(begun);
      chain = new CausalChain(begun);
    },
  });
  if (again?.violation === undefined) return undefined;
  const files = writeShrunk(again, { plan: args.plan, durationMicros: smallest.duration });
  const { minimal } = smallest;
  const needed = minimal ? smallest.decisions.length : 0;
  const report = story.shortFailure(again.violation, { histories: run?.histories ?? [], needed });
  const { steps, omitted } = story.steps(again.violation);
  return {
    lines: [
      ...report,
      ...(chain?.lines() ?? []),
      "",
      ...wrapped("", sizeText(smallest, found.decisions.length)),
      ...commands(args, files),
    ],
    run: {
      violation: again.violation,
      nodes: run?.cluster.machines ?? [],
      moments: story.remembered,
      messages: messages?.all ?? [],
      needed,
      minimal,
      faults: smallest.decisions.length,
    },
    json: {
      shrunk: {
        seed: smallest.seed,
        nodes: smallest.nodes,
        machines: again.machines,
        faults: smallest.decisions.length,
        steps: steps.length,
        stepsOmitted: omitted,
        minimal,
        runs: smallest.runs,
        seconds: Math.round(smallest.seconds * 10) / 10,
        ...files,
      },
    },
  };
}

function optionsOf({ nodes, roles, duration, settings, decisions }: Candidate): Omit<Candidate, "seed"> {
  return { nodes, roles, duration, settings, decisions };
}

const stoppedEarly = ", but shrinking was stopped early, so a smaller run may exist; see --shrink-runs.";

/** `1 fault of 269 is left, with 3 nodes; 48 runs tried.` */
function sizeText({ decisions, nodes, runs, minimal }: Smallest, before: number): string {
  const left =
    decisions.length === 0
      ? before === 0
        ? "No fault is needed"
        : `None of ${count(before, "fault")} is needed`
      : `${count(decisions.length, "fault")} of ${before} ${decisions.length === 1 ? "is" : "are"} left`;
  const size = nodes === 0 ? "" : `, with ${count(nodes, "node")}`;
  return `${left}${size}; ${count(runs, "run")} tried${minimal ? "." : stoppedEarly}`;
}

function commands({ plan }: SimArguments, { decisions, test }: ShrunkFiles): string[] {
  const assertions = plan.assertions ? "" : " --no-assertions";
  return [
    "",
    "Replay the shrunk run, or run it as a test:",
    `  ${simulatorFrom(process.cwd())} --replay ${quoted(decisions)}${assertions}`,
    `  npx mocha ${quoted(test)}`,
  ];
}
