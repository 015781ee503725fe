import { millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { ledgerScenario } from "./support/ledger-scenario.ts";

/**
 * Operators restart bookies as read-only and later as writable. Writers switch to other bookies, while reads
 * and recovery continue.
 */
export const ledgerReadonly: Scenario = ledgerScenario({
  name: "ledger-readonly",
  summary: "bookies turn read-only, and writers switch to others",
  roles: { bookie: [5, 6], writer: 3, reader: 2 },
  rolesMin: { bookie: 5, writer: 1, reader: 1 },
  faults: {
    "process.powerLoss": [0, 0.6],
    "process.downMax": [200 * millisecond, 3 * second],
  },
  disturbances: {
    gracefulRestart: { first: 1 * second, min: 500 * millisecond, max: 3 * second },
    crashNode: { first: 2 * second, min: 1 * second, max: 5 * second },
    fullDisk: { min: 8 * second, max: 25 * second, last: { min: 1 * second, max: 6 * second } },
    readOnlyBookie: { oneIn: 4 },
  },
});
