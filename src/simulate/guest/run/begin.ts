import { MachineKinds } from "../../../sim/engine/machine-kinds.ts";
import { Nemesis } from "../../../sim/engine/nemesis.ts";
import type { RunOptions, Scenario } from "../../../sim/engine/scenario.ts";
import type { Role } from "../../../sim/engine/service.ts";
import { ServiceRun } from "../../../sim/engine/service-run.ts";
import { Simulation } from "../../../sim/engine/simulation.ts";
import type { RunState } from "./run-state.ts";
import { scenarioOf } from "./scenario.ts";

/** Begins the simulation of a plan. Only a plan with metadata servers loads them, and the model of their log. */
export async function beginRun(state: RunState, seed: number, options: RunOptions): Promise<Simulation> {
  const create = (scenario: Scenario): Simulation => {
    const run = new Simulation(scenario, seed, options);
    if (state.preparation !== undefined) run.deferFaults();
    if ("network.timeout" in state.plan.faults)
      run.world.network.programTimeout = run.settings["network.timeout"];
    state.simulation = run;
    return run;
  };
  if (state.plan.metadata === 0) {
    const run = create(scenarioOf(state));
    const machines = new MachineKinds(run.world, run.report);
    state.machines = machines;
    const service = new ServiceRun(run, machines);
    // In place of the log's workload: the hashes in saved failures include the indexes of later processes.
    machines.client();
    run.begin(new Nemesis(run.world, machines, service.nemesisOptions()), [service]);
    return run;
  }
  const { LogRun } = await import("../../../sim/models/log/log-run.ts");
  const { metadataGroup, metadataServer } = await import("../../../sim/models/metadata/servers.ts");
  const metadata: Role = {
    createNode: (spec, ports) => metadataServer(spec, ports, (application) => application),
    groups: [metadataGroup],
  };
  const run = create(scenarioOf(state, { metadata }));
  state.machines = new LogRun(run).cluster;
  return run;
}
