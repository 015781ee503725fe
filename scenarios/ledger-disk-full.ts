import { millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { ledgerScenario } from "./support/ledger-scenario.ts";

/**
 * Bookie disks fill up, sometimes all of them, and are freed again. A full bookie rejects new entries but
 * serves other requests. In the end, bookies must free their own disks by compaction.
 */
export const ledgerDiskFull: Scenario = ledgerScenario({
  name: "ledger-disk-full",
  summary: "bookie disks fill up, even all of them, and are freed again",
  faults: {
    "process.powerLoss": [0, 0.6],
    "process.downMax": [100 * millisecond, 3 * second],
  },
  disturbances: {
    fullDisk: {
      first: 1 * second,
      min: 1 * second,
      max: 5 * second,
      last: { min: 1 * second, max: 8 * second },
    },
    crashNode: { first: 2 * second, min: 2 * second, max: 8 * second },
    gracefulRestart: { min: 5 * second, max: 20 * second },
    powerLoss: { min: 15 * second, max: 60 * second },
    smallVolume: { every: 2 * second },
  },
});
