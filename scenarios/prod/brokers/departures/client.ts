import type { Simulation } from "#simulate/simulate";
import type { Probe } from "./check.ts";
import { runDepartures } from "./workload.ts";

export default async function client(sim: Simulation): Promise<readonly Probe[]> {
  // The broker elects itself and registers.
  await sim.sleep(3_000);
  return await runDepartures(4);
}
