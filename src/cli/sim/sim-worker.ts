import { parentPort, workerData } from "node:worker_threads";
import { runOptionsOf, type SimPlan } from "./sim-args.ts";
import { simulateSeed } from "./sim-seed.ts";
import { findSimulation } from "./simulation.ts";

/** Runs one seed per message and responds with its result. The parent terminates this worker. */
const plan = workerData as SimPlan;
const simulation = await findSimulation(plan.scenario);

parentPort?.on("message", async (seed: number) => {
  const { checkDeterminism } = plan;
  parentPort?.postMessage(
    await simulateSeed(simulation, seed, { run: runOptionsOf(plan), checkDeterminism }),
  );
});
