import { millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { ledgerScenario } from "./support/ledger-scenario.ts";

/** Bookies lose their journal, their checkpoint or an entry log, one after another. They are salvaged, and rejoin. */
export const ledgerSalvage: Scenario = ledgerScenario({
  name: "ledger-salvage",
  summary: "bookies lose some files, are salvaged, and rejoin",
  faults: {
    "process.powerLoss": [0, 0.5],
    "process.downMax": [100 * millisecond, 2 * second],
  },
  disturbances: {
    crashNode: { first: 3 * second, min: 3 * second, max: 10 * second },
    slowDisk: { min: 8 * second, max: 25 * second },
    salvage: { every: 2 * second },
    diskAccident: { every: 0 },
    oldWatermark: { oneIn: 2 },
  },
});
