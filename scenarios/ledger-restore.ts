import { millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { ledgerScenario } from "./support/ledger-scenario.ts";

/**
 * Bookies connect to metadata that is empty, belongs to another cluster, or is an old backup. They must
 * delete nothing, even across restarts. Some ledgers are also recovered while their writers force them.
 */
export const ledgerRestore: Scenario = ledgerScenario({
  name: "ledger-restore",
  summary: "bookies briefly see empty, foreign or restored metadata",
  roles: { bookie: [3, 4], writer: 2, reader: 1, metadata: 0 },
  duration: 35 * second,
  faults: { "process.powerLoss": [0, 0.5], "process.downMax": [200 * millisecond, 2 * second] },
  disturbances: {
    crashNode: { first: 2 * second, min: 2 * second, max: 8 * second },
    wrongMetadata: { every: 3 * second },
    recoveryDuringForce: { oneIn: 2 },
  },
});
