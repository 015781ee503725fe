import { kibibyte, millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { relocatedEnsemble } from "#sim/models/system/relocation/metadata-servers";
import { mildFaults, serviceScenario } from "./support/service-scenario.ts";

export const growAndMove: Scenario = serviceScenario({
  name: "grow-and-move",
  summary: "a metadata ensemble grows, moves and is replaced",
  roles: { server: 1, spare: 5 },
  rolesMin: { server: 1, spare: 2 },
  createService: relocatedEnsemble,
  duration: 30 * second,
  faults: {
    ...mildFaults,
    "process.powerLoss": [0, 0.8],
    "process.downMax": [200 * millisecond, 3 * second],
    "log.keepBytes": { oneIn: 2, low: 16 * kibibyte, high: 64 * kibibyte },
  },
  disturbances: {
    crashNode: { first: 1 * second, min: 2 * second, max: 8 * second },
    powerLoss: { min: 15 * second, max: 60 * second },
    gracefulRestart: { min: 4 * second, max: 16 * second },
    pause: { min: 6 * second, max: 25 * second },
    partition: { min: 5 * second, max: 16 * second, last: { min: 500 * millisecond, max: 4 * second } },
  },
});
