import { millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { ledgerScenario } from "./support/ledger-scenario.ts";

/** An operator decommissions bookies under load, and erases each as soon as the command has returned. */
export const ledgerDecommission: Scenario = ledgerScenario({
  name: "ledger-decommission",
  summary: "bookies are decommissioned, erased and added again",
  roles: { bookie: [4, 5], writer: 2, reader: 1 },
  faults: {
    "process.downMax": [200 * millisecond, 3 * second],
    "process.pauseMax": [200 * millisecond, 3 * second],
  },
  disturbances: {
    crashNode: { first: 4 * second, min: 4 * second, max: 12 * second },
    pause: { min: 6 * second, max: 20 * second },
    decommission: { every: 2_500 * millisecond },
    diskAccident: { every: 0 },
    oldWatermark: { oneIn: 2 },
  },
});
