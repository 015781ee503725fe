import { kibibyte, millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { restores } from "#sim/models/system/restore/restores";
import { mildFaults, serviceScenario } from "./support/service-scenario.ts";

/** Consumers, sessions and tails keep their positions while their servers are restored, often twice from one backup. */
export const restore: Scenario = serviceScenario({
  name: "restore",
  summary: "servers are restored under running clients",
  roles: { broker: 1, metadata: 1, log: 1 },
  rolesMin: { broker: 1, metadata: 1, log: 1 },
  createService: restores,
  duration: 12 * second,
  faults: {
    ...mildFaults,
    "process.powerLoss": [0, 0.6],
    "process.downMax": [100 * millisecond, 1 * second],
    "log.checkpointBytes": { oneIn: 2, low: 2 * kibibyte, high: 8 * kibibyte },
  },
  disturbances: {
    crashNode: { first: 1 * second, min: 500 * millisecond, max: 4 * second },
    gracefulRestart: { first: 1 * second, min: 2 * second, max: 8 * second },
  },
});
