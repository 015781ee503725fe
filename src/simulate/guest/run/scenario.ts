import { millisecond } from "../../../core/base/units.ts";
import type { Scenario } from "../../../sim/engine/scenario.ts";
import { noWorkload } from "../../../sim/engine/scenario.ts";
import type { Role, ServiceWorld, SimService } from "../../../sim/engine/service.ts";
import { createClient } from "./client.ts";
import { targetedControls } from "./fault-targets.ts";
import { partitionClient } from "./partitions.ts";
import { startWithin } from "./preparation.ts";
import type { RunState } from "./run-state.ts";
import { Supervisor } from "./supervisor.ts";

/**
 * The plan of a run as an ordinary scenario, whose machines are the hosts.
 * @param modelRoles the kinds of our own servers that the plan adds.
 */
export function scenarioOf(run: RunState, modelRoles: SimService["roles"] = {}): Scenario {
  const { name, hosts, metadata, duration, faults, nemesis } = run.plan;
  return {
    name,
    summary: "Node.js programs",
    nodes: [],
    roles: { host: hosts.length, ...(metadata > 0 && { metadata }) },
    machineNames: { host: hosts.map((host) => host.name) },
    duration,
    crashWithin: 250 * millisecond,
    budget: "unrestricted",
    workload: noWorkload,
    faults,
    disturbances: nemesis,
    createService: (world) => createService(run, world, modelRoles),
    restrictFault: (fault, controls) => targetedControls(run.plan, fault, controls),
    nemesis: (controls) => {
      partitionClient(run, controls);
      run.requestFaults.start(controls);
    },
  };
}

function createService(run: RunState, service: ServiceWorld, modelRoles: SimService["roles"]): SimService {
  run.service = service;
  const supervisors = new Map(run.plan.hosts.map((host) => [host.name, new Supervisor(run, host)]));
  const host: Role = {
    createNode: ({ node }, { clock }) => (supervisors.get(node) as Supervisor).createNode(clock),
    // The user decides how much data loss a service should survive, by enabling `wipe` or `bitFlip`.
    harmedMax: 1,
  };
  return {
    roles: { host, ...modelRoles },
    acked: 0,
    // `runPlan` ends the run.
    restWithin: Number.POSITIVE_INFINITY,
    waitingFor: () => "the client",
    finish: () => undefined,
    start: () => {
      const { processes, network } = service.world;
      for (const { node } of Object.values(service.machines).flat()) {
        const process = processes.find(({ id }) => id === node);
        if (process !== undefined) run.peers.set(node, { ip: network.hostOf(process), process });
      }
      const startClient = createClient(run, supervisors);
      let starting = supervisors.size + 1;
      const onReady = (): void => {
        if (--starting > 0) return;
        if (run.isTrialStart) run.returned = { value: undefined, at: run.now };
        else startClient();
      };
      for (const [name, supervisor] of supervisors)
        supervisor.whenListening(
          onReady,
          run.preparation?.listeners.includes(name) ? startWithin : undefined,
        );
      run.after(0, onReady);
    },
  };
}
