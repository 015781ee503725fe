/** One run, and the verdict on it. */
import { inspect } from "node:util";
import type { Micros } from "../core/base/units.ts";
import type { Death, Reply } from "./child.ts";
import type { Config } from "./config.ts";
import { withQueries } from "./databases/check-query.ts";
import { closureHint } from "./function-source.ts";
import type { Failure, Queries, RunOutcome, RunRequest, TimelineEvent } from "./guest/protocol.ts";
import { inTestContext } from "./jest.ts";
import type { Run } from "./options.ts";
import { type Ask, runInChild } from "./pool.ts";
import { remedyFor } from "./remedies.ts";
import { handlerHint } from "./stand-in-hints.ts";
import { isFrame } from "./text.ts";
import { unawaitedHostHint } from "./untested.ts";

/**
 * Besides the kinds of `Failure`:
 * - `check`: `check` threw.
 * - `hang`: a process never returned to its event loop.
 * - `abort`: the real process that held the run aborted or ran out of memory.
 * - `nondeterminism`: two runs of one seed differ.
 * - `idle`: the client reached no host, or its checks had nothing to judge, in any seed; or `strict` found the runs empty.
 * - `untested`: the runs passed, but could not test something that the option `accept` does not name.
 */
export type FailureKind =
  Failure["kind"] | "check" | "hang" | "abort" | "nondeterminism" | "idle" | "untested";

export interface Problem extends Omit<Failure, "kind"> {
  readonly kind: FailureKind;
  /** What to do about it. */
  readonly hint?: string | undefined;
  /** What `check` threw. */
  readonly thrown?: unknown;
}

export type Parameters = Omit<RunRequest, "plan">;

export interface Trial {
  readonly parameters: Parameters;
  /** Undefined if the child process died. */
  readonly outcome: RunOutcome | undefined;
  readonly problem: Problem | undefined;
}

export interface FailedTrial extends Trial {
  readonly problem: Problem;
}

export function isFailed(trial: Trial): trial is FailedTrial {
  return trial.problem !== undefined;
}

/** Runs a simulation and checks its result. */
export async function runTrial(config: Config, parameters: Parameters): Promise<Trial> {
  const first = config.checkDeterminism ? await runOnce(config, parameters) : undefined;
  if (first !== undefined && first.outcome === undefined) return first;
  return runOnce(config, parameters, async (trial, ask) => {
    const { outcome, problem } = trial;
    if (outcome === undefined) return trial;
    if (first?.outcome !== undefined && first.outcome.traceHash !== outcome.traceHash)
      return { ...first, problem: difference(first.outcome, outcome) };
    return {
      ...trial,
      problem: problem ?? (await withQueries(ask, (query) => checked(config, outcome, query))),
    };
  });
}

/** A run that ended its process left no timeline. This repeats it until just before that moment. */
export async function withTimeline(config: Config, failed: FailedTrial): Promise<FailedTrial> {
  const { outcome, parameters, problem } = failed;
  if (outcome !== undefined || problem.at === 0) return failed;
  return { ...failed, outcome: (await runOnce(config, { ...parameters, until: problem.at - 1 })).outcome };
}

function runOnce(
  config: Config,
  parameters: Parameters,
  judge: (trial: Trial, ask: Ask) => Promise<Trial> = async (trial) => trial,
): Promise<Trial> {
  const { plan, turnMsMax, signal } = config;
  return runInChild({ request: { ...parameters, plan }, turnMsMax }, config, signal, (reply, ask) =>
    judge(interpret(config, parameters, reply), ask),
  );
}

function interpret({ plan, turnMsMax }: Config, parameters: Parameters, reply: Reply): Trial {
  if (reply.type === "death") return { parameters, outcome: undefined, problem: causeOf(reply, turnMsMax) };
  if (reply.type !== "outcome") {
    const detail = reply.type === "error" ? reply.detail : "";
    const problem: Problem = { kind: "simulator", host: "", message: "The simulator failed.", detail, at: 0 };
    return { parameters, outcome: undefined, problem };
  }
  const { failure } = reply.outcome;
  if (failure?.kind === "exit" && plan.hosts.some(({ name, standIn }) => name === failure.host && standIn))
    return { parameters, outcome: reply.outcome, problem: { ...failure, hint: handlerHint } };
  const isOfFunction = failure?.kind === "client" && (plan.client.source ?? plan.setup?.source) !== undefined;
  const remedy = failure?.feature === undefined ? undefined : remedyFor(failure.feature);
  const hint =
    (isOfFunction ? closureHint(`${failure.message}\n${failure.detail}`) : remedy) ??
    unawaitedHostHint(plan, reply.outcome);
  return { parameters, outcome: reply.outcome, problem: failure && { ...failure, hint } };
}

function causeOf({ how, stderr, position, hang }: Death, turnMsMax: number): Problem {
  const { host, at } = position ?? { host: "", at: 0 };
  const who = host === "" ? "the simulator" : host;
  if (hang !== undefined) {
    const message = `${who} did not return to its event loop within ${turnMsMax / 1_000} s of CPU time.`;
    const hint =
      "Look for an endless loop, a loop that lacks an `await`, or an endless chain of promises or ticks. If the work is only slow, raise `watchdogSeconds`.";
    return { kind: "hang", host, at, message, detail: hang.stack, hint };
  }
  if (/out of memory/i.test(stderr)) {
    const hint = "All simulated processes share one heap. Look for a leak, or raise `heapMiB`.";
    return {
      kind: "abort",
      host,
      at,
      message: `The simulation ran out of memory while ${who} was running.`,
      detail: "",
      hint,
    };
  }
  const message = `The process of the simulation ended (${how}) while ${who} was running.`;
  return { kind: "abort", host, at, message, detail: stderr.trim() };
}

function difference(first: RunOutcome, second: RunOutcome): Problem {
  const text = (event: TimelineEvent | undefined): string => JSON.stringify(event) ?? "nothing";
  const longer = first.timeline.length < second.timeline.length ? second : first;
  const i = longer.timeline.findIndex((_, n) => text(first.timeline[n]) !== text(second.timeline[n]));
  return {
    kind: "nondeterminism",
    host: longer.timeline[i]?.host ?? "",
    at: longer.timeline[i]?.at ?? first.simulatedMicros,
    message: `Two runs of the same seed differ: their trace hashes are ${first.traceHash} and ${second.traceHash}.`,
    detail: i === -1 ? "" : `First run:  ${text(first.timeline[i])}\nSecond run: ${text(second.timeline[i])}`,
    hint: "Check whether a real file changed during the run. If none did, this is a bug in the simulator.",
  };
}

async function checked(
  { check }: Config,
  outcome: RunOutcome,
  query: Queries["query"],
): Promise<Problem | undefined> {
  const at: Micros = outcome.returned?.at ?? outcome.simulatedMicros;
  const problem = {
    kind: "check",
    host: "",
    at,
    message: "The check rejected the client's result.",
  } as const;
  try {
    const run = Object.defineProperty(inTestContext(runOf(outcome)), "query", { value: query }) as Run &
      Queries;
    // A predicate would otherwise pass whatever it returns.
    return (await check?.(run.value, run)) === false
      ? { ...problem, detail: `check returned false for ${shown(run.value)}` }
      : undefined;
  } catch (thrown) {
    return { ...problem, detail: errorText(thrown), thrown };
  }
}

function shown(value: unknown): string {
  return inspect(value, { depth: 4, maxArrayLength: 30, breakLength: 100 });
}

function errorText(thrown: unknown): string {
  const { name, message, stack, code, actual, expected, cause } = Object(thrown) as Record<string, unknown>;
  if (typeof stack !== "string") return inspect(thrown);
  // Node's assertions have a diff in their message, unless it is the user's own. Chai and Vitest truncate values.
  const hasDiff =
    code === "ERR_ASSERTION" && (/\n\s*[+-] |!==|should loosely/.test(String(message)) || expected === true);
  const values =
    hasDiff || (actual === undefined && expected === undefined)
      ? []
      : [`actual:   ${shown(actual)}`, `expected: ${shown(expected)}`];
  const frames = stack.split("\n").filter(isFrame);
  const causes = cause === undefined ? [] : [`Caused by ${inspect(cause)}`];
  return [`${name}: ${String(message).trimEnd()}`, ...values, ...frames, ...causes].join("\n");
}

/** The public view of a run. Its timeline is not enumerable, so that printing a summary stays short. */
export function runOf(outcome: RunOutcome, hasTimeline = true): Run {
  const { seed, traceHash, events, requests, starts, faults } = outcome;
  const kept = hasTimeline ? outcome.timeline : undefined;
  const timeline = (): readonly TimelineEvent[] => {
    if (kept !== undefined) return inTestContext(kept);
    throw new Error(
      `The timeline of seed ${seed} was not retained. Read it in \`check\`, or run that seed alone.`,
    );
  };
  const logs = (): string[] =>
    timeline().flatMap((event) => (event.kind === "log" ? [`${event.host}: ${event.text}`] : []));
  const simulatedSeconds = outcome.simulatedMicros / 1e6;
  const run = {
    seed,
    value: outcome.returned?.value,
    traceHash,
    events,
    simulatedSeconds,
    operations: outcome.coverage.operations,
    faultsInjected: outcome.coverage.faultsInjected,
    faultsUnderLoad: outcome.coverage.faultsUnderLoad,
    requests,
    starts,
    faults,
  };
  return Object.defineProperties(run, { timeline: { get: timeline }, logs: { get: logs } }) as Run;
}
