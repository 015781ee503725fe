import { millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { retainedLog } from "#sim/models/log/retention/retention-service";
import { mildFaults, serviceScenario } from "./support/service-scenario.ts";

/** Entries are deleted by size, by age and on request. Nodes stay down until they need a snapshot of many chunks. */
export const trim: Scenario = serviceScenario({
  name: "trim",
  summary: "entries are deleted by size, by age and on request",
  roles: { node: [3, 3, 5] },
  rolesMin: { node: 3 },
  createService: retainedLog,
  duration: 40 * second,
  faults: {
    ...mildFaults,
    "process.powerLoss": [0, 1],
    "process.downMin": 2 * second,
    "process.downMax": [4 * second, 8 * second],
  },
  disturbances: {
    crashNode: { first: 2 * second, min: 4 * second, max: 12 * second },
    wrongClock: { every: [0, 3 * second, 15 * second] },
    slowDisk: { min: 8 * second, max: 30 * second },
    interruptDownload: { min: 1 * second, max: 8 * second },
    holdRead: { min: 150 * millisecond, max: 450 * millisecond },
    strandEntry: { min: 8 * second, max: 8 * second },
  },
});
