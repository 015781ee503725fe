import { setImmediate as nextTurn } from "node:timers/promises";
import { DeterminismCheck } from "../../sim/engine/determinism.ts";
import type { RunOptions, RunResult } from "../../sim/engine/scenario.ts";
import { SimRun } from "../../sim/run.ts";
import { verdictExitCodes } from "./sim-report.ts";
import type { Simulation } from "./simulation.ts";

/** Events between two checks for Ctrl-C: a few hundredths of a second. */
const defaultSlice = 20_000;

export interface SeedOptions {
  readonly run: RunOptions;
  readonly checkDeterminism: boolean;
  /** Whether the run should stop now. */
  readonly stopped?: () => boolean;
  /** Events between two calls of `stopped`. */
  readonly sliceEvents?: number;
  /** Called with the run before its first event. */
  readonly onStart?: (run: SimRun) => void;
}

/** Runs one seed, yielding to the event loop periodically. @returns undefined if it was stopped. */
export async function simulateSeed(
  { scenario, isCustom, service }: Simulation,
  seed: number,
  options: SeedOptions,
): Promise<RunResult | undefined> {
  // In a determinism check, only the first run gets the listener.
  let created = 0;
  const createRun = (): SimRun => {
    const { listener, ...rest } = options.run;
    created += 1;
    const runOptions = created > 1 || listener === undefined ? rest : { ...rest, listener };
    const run = new SimRun(scenario, seed, { ...runOptions, ...service });
    if (created === 1) options.onStart?.(run);
    return run;
  };
  const run = options.checkDeterminism ? new DeterminismCheck(createRun) : createRun();
  if (!isCustom) {
    while (!run.advance(options.sliceEvents ?? defaultSlice)) {
      await nextTurn();
      if (options.stopped?.() === true) return undefined;
    }
    return run.result();
  }
  const guard = new ProcessGuard(seed, () => options.stopped?.() === true);
  try {
    // Custom code may use promises, which resolve only between turns of the event loop. Yield after every
    // event, including the last.
    for (let over = false; !over;) {
      over = run.advance(1);
      await nextTurn();
      if (options.stopped?.() === true) return undefined;
      if (guard.rejected !== undefined) return withRejection(run.result(), guard.rejected);
    }
    return run.result();
  } finally {
    guard.release();
  }
}

/**
 * Catches unhandled rejections and process exits caused by custom code, and attributes them to the current
 * seed.
 */
class ProcessGuard {
  /** An unhandled rejection, which would otherwise terminate the process. */
  rejected: { readonly reason: unknown } | undefined;
  private readonly onRejection = (reason: unknown): void => {
    this.rejected ??= { reason };
  };
  private readonly onExit: () => void;

  constructor(seed: number, stopped: () => boolean) {
    this.onExit = () => {
      if (stopped()) return;
      process.exitCode = verdictExitCodes.crash;
      process.stderr.write(`quorumlog sim: the process exited in the middle of seed ${seed}\n`);
    };
    process.on("unhandledRejection", this.onRejection);
    process.on("exit", this.onExit);
  }

  release(): void {
    process.off("unhandledRejection", this.onRejection);
    process.off("exit", this.onExit);
  }
}

/** An earlier violation takes precedence. */
function withRejection(result: RunResult, { reason }: { readonly reason: unknown }): RunResult {
  if (result.violation !== undefined) return result;
  const [message, explanation] =
    reason instanceof Error ? [reason.message, reason.stack ?? ""] : [String(reason), ""];
  const violation = {
    checker: "exception",
    message: `unhandled promise rejection: ${message}`,
    explanation,
    atMicros: result.simulatedMicros,
  };
  return { ...result, verdict: "crash", violation };
}
