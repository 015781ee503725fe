import { setImmediate as nextTurn } from "node:timers/promises";
import { DeterminismCheck } from "../../sim/determinism.ts";
import { SimRun } from "../../sim/run.ts";
import type { RunOptions, RunResult } from "../../sim/scenario.ts";
import type { Rehearsal } from "./rehearsal.ts";
import { verdictExitCodes } from "./sim-report.ts";

/** Events between two checks for Ctrl-C: a few hundredths of a second. */
const usualSlice = 20_000;

export interface SeedOptions {
  readonly run: RunOptions;
  readonly checkDeterminism: boolean;
  /** Whether the run should stop now. */
  readonly stopped?: () => boolean;
  /** Events between two calls of `stopped`. */
  readonly sliceEvents?: number;
  /** Called with the run before its first event. */
  readonly begun?: (run: SimRun) => void;
}

/** Runs one seed, yielding to the event loop periodically. @returns undefined if it was stopped. */
export async function rehearse(
  { scenario, own, service }: Rehearsal,
  seed: number,
  options: SeedOptions,
): Promise<RunResult | undefined> {
  // In a determinism check, only the first run gets the listener.
  let made = 0;
  const make = (): SimRun => {
    const { listener, ...rest } = options.run;
    made += 1;
    const heard = made > 1 || listener === undefined ? rest : { ...rest, listener };
    const run = new SimRun(scenario, seed, { ...heard, ...service });
    if (made === 1) options.begun?.(run);
    return run;
  };
  const run = options.checkDeterminism ? new DeterminismCheck(make) : make();
  if (!own) {
    while (!run.advance(options.sliceEvents ?? usualSlice)) {
      await nextTurn();
      if (options.stopped?.() === true) return undefined;
    }
    return run.result();
  }
  const strays = new Strays(seed, () => options.stopped?.() === true);
  try {
    // Custom code may use promises, which resolve only between turns of the event loop. Yield after every
    // event, including the last.
    for (let over = false; !over; ) {
      over = run.advance(1);
      await nextTurn();
      if (options.stopped?.() === true) return undefined;
      if (strays.rejected !== undefined) return broken(run.result(), strays.rejected);
    }
    return run.result();
  } finally {
    strays.release();
  }
}

/**
 * Catches unhandled rejections and process exits caused by custom code, and attributes them to the current
 * seed.
 */
class Strays {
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
function broken(result: RunResult, { reason }: { readonly reason: unknown }): RunResult {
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
