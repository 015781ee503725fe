/** The process that runs one seed per message, and responds with its result or with an error. */
import type { SeedRequest } from "./seed-workers.ts";
import { runOptionsOf } from "./sim-args.ts";
import { simulateSeed } from "./sim-seed.ts";
import { findSimulation, type Simulation } from "./simulation.ts";

const simulations = new Map<string, Simulation>();
const respond = (response: unknown): void => void process.send?.(response, () => undefined);
const fail = (error: unknown): void => respond(error instanceof Error ? error : new Error(String(error)));

async function run({ plan, seed }: SeedRequest): Promise<unknown> {
  const simulation = simulations.get(plan.scenario) ?? (await findSimulation(plan.scenario));
  simulations.set(plan.scenario, simulation);
  return simulateSeed(simulation, seed, { run: runOptionsOf(plan), checkDeterminism: plan.checkDeterminism });
}

// The parent receives these too, and then kills this process.
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => undefined);
process.on("disconnect", () => process.exit());
process.on("uncaughtException", fail);
process.on("message", (request: SeedRequest | "coverage") => {
  if (request !== "coverage") run(request).then(respond, fail);
});
