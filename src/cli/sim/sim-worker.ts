import { parentPort, workerData } from "node:worker_threads";
import { findRehearsal } from "./rehearsal.ts";
import type { SimPlan } from "./sim-args.ts";
import { runOptionsOf } from "./sim-args.ts";
import { rehearse } from "./sim-seed.ts";

/** Runs one seed per message and responds with its result. The parent terminates this worker. */
const plan = workerData as SimPlan;
const rehearsal = await findRehearsal(plan.scenario);

parentPort?.on("message", async (seed: number) => {
  const { checkDeterminism } = plan;
  parentPort?.postMessage(await rehearse(rehearsal, seed, { run: runOptionsOf(plan), checkDeterminism }));
});
