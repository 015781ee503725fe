import { millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/scenario";
import type { FaultRanges } from "#sim/settings";
import { noWorkload } from "#sim/workload/loads";

type Specifics = Pick<Scenario, "name" | "summary" | "roles" | "createService" | "faults" | "disturbances"> &
  Partial<Scenario>;

/** The base of all scenarios for services without the log. */
export function serviceScenario(specifics: Specifics): Scenario {
  return { nodes: [], duration: 60 * second, budget: "recoverable", workload: noWorkload, ...specifics };
}

/** Mild network, disk and clock faults. */
export const mildFaults: FaultRanges = {
  "network.latencyMax": [500, 5 * millisecond],
  "network.slow": [0, 0.02],
  "network.reset": [0, 0.0005],
  "network.halfOpen": [0, 0.5],
  "disk.slow": [0, 0.02],
  "disk.syncMax": [1 * millisecond, 10 * millisecond],
  "disk.survive": [0, 1],
  "clock.driftMax": [0, 10_000],
};
