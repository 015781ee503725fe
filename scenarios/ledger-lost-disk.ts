import { millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { ledgerScenario } from "./support/ledger-scenario.ts";

/**
 * Bookies lose their disks one after another, and the lost entries are re-replicated to them or to other
 * bookies.
 */
export const ledgerLostDisk: Scenario = ledgerScenario({
  name: "ledger-lost-disk",
  summary: "bookies lose their disks, and entries are re-replicated",
  faults: {
    "process.powerLoss": [0, 0.5],
    "process.downMax": [200 * millisecond, 5 * second],
    "process.pauseMax": [200 * millisecond, 5 * second],
  },
  disturbances: {
    wipe: { first: 3 * second, min: 2 * second, max: 8 * second },
    crashNode: { first: 2 * second, min: 2 * second, max: 8 * second },
    pause: { min: 5 * second, max: 15 * second },
    partition: { min: 6 * second, max: 20 * second, last: { min: 500 * millisecond, max: 4 * second } },
    slowDisk: { min: 8 * second, max: 25 * second },
    failedRecovery: { oneIn: 2 },
  },
});
