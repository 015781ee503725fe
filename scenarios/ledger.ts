import { millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { ledgerScenario } from "./support/ledger-scenario.ts";

/**
 * Bookies fail and restart while ledgers are written, read, and recovered while their writers are still
 * active.
 */
export const ledger: Scenario = ledgerScenario({
  name: "ledger",
  summary: "bookies fail and restart while ledgers are written and read",
  faults: {
    "process.powerLoss": [0, 0.8],
    "process.downMax": [200 * millisecond, 5 * second],
    "process.pauseMax": [200 * millisecond, 10 * second],
  },
  disturbances: {
    crashNode: { first: 1 * second, min: 300 * millisecond, max: 3 * second },
    powerLoss: { min: 8 * second, max: 30 * second },
    gracefulRestart: { min: 4 * second, max: 15 * second },
    pause: { min: 2 * second, max: 8 * second },
    partition: { min: 4 * second, max: 12 * second, last: { min: 500 * millisecond, max: 6 * second } },
    slowDisk: { min: 5 * second, max: 20 * second },
    fullDisk: { min: 6 * second, max: 20 * second, last: { min: 1 * second, max: 8 * second } },
  },
});
