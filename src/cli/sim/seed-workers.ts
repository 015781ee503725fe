import { UsageError } from "../../prod/platform/process/usage-error.ts";
import {
  inParallel,
  WorkerExit,
  WorkerPool,
  WorkerProcess,
} from "../../prod/platform/process/worker-pool.ts";
import type { RunResult } from "../../sim/engine/scenario.ts";
import type { Interrupt } from "../command/interrupt.ts";
import type { Coverage } from "./file-coverage.ts";
import type { SimArguments, SimPlan } from "./sim-args.ts";

export interface SeedRequest {
  readonly plan: SimPlan;
  readonly seed: number;
}

/**
 * Runs ranges of seeds in worker processes, until an interrupt. Each takes one seed at a time, so that a slow
 * seed does not delay others.
 * @param onCoverage makes the workers measure coverage, and receives that of each at the end.
 */
export async function runInWorkers(
  batches: readonly SimArguments[],
  interrupt: Interrupt,
  onResult: (result: RunResult) => void,
  onCoverage?: (coverage: Coverage) => void,
): Promise<void> {
  const module = new URL(onCoverage ? "./coverage-child.js" : "./sim-worker.js", import.meta.url);
  const pool = new WorkerPool<SeedWorker>(() => new WorkerProcess(module));
  const requests = seedRequests(batches);
  interrupt.onRequest(() => pool.close());
  try {
    await inParallel(batches[0]?.jobs ?? 1, async () => {
      for (const request of requests) {
        if (interrupt.requested) return;
        onResult(await pool.use((worker) => ask<RunResult>(worker, request)));
      }
    });
    for (const worker of pool.idle) onCoverage?.(await ask(worker, "coverage"));
  } catch (error) {
    if (!interrupt.requested) throw error;
  } finally {
    pool.close();
  }
}

type SeedWorker = WorkerProcess<SeedRequest | "coverage", unknown>;

async function ask<Response>(worker: SeedWorker, request: SeedRequest | "coverage"): Promise<Response> {
  const response = await worker.ask(request);
  if (response instanceof Error) throw response;
  if (!(response instanceof WorkerExit)) return response as Response;
  const option = request === "coverage" ? "--coverage" : `--scenario ${request.plan.scenario}`;
  throw new UsageError(`${option}: the process exited in the middle of a seed (${response.how})`);
}

function* seedRequests(batches: readonly SimArguments[]): Generator<SeedRequest> {
  for (const { plan, firstSeed, lastSeed } of batches)
    for (let seed = firstSeed; seed <= lastSeed; seed++) yield { plan, seed };
}
