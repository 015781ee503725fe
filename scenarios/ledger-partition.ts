import { millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { ledgerScenario } from "./support/ledger-scenario.ts";

/**
 * Writers, readers and bookies are partitioned, sometimes in one direction, and each side considers the other
 * dead.
 */
export const ledgerPartition: Scenario = ledgerScenario({
  name: "ledger-partition",
  summary: "writers, readers and bookies are partitioned",
  faults: {
    "network.latencyMax": { oneIn: 2, low: 1 * millisecond, high: 32 * millisecond },
    "network.slow": [0, 0.05],
    "network.refuse": [0, 0.05],
    "network.stall": [0, 0.001],
    "process.pauseMax": [200 * millisecond, 6 * second],
  },
  disturbances: {
    partition: {
      first: 1 * second,
      min: 500 * millisecond,
      max: 5 * second,
      last: { min: 500 * millisecond, max: 8 * second },
    },
    clog: { min: 500 * millisecond, max: 4 * second, last: { min: 100 * millisecond, max: 4 * second } },
    laneLag: { min: 1 * second, max: 5 * second },
    crashNode: { first: 3 * second, min: 3 * second, max: 10 * second },
    pause: { min: 4 * second, max: 12 * second },
  },
});
