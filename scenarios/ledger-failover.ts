import { millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { ledgerScenario } from "./support/ledger-scenario.ts";
import { machineFails } from "./support/machine-fails.ts";

/**
 * Writers crash or pause and other clients recover their ledgers, while the former writers return and keep
 * appending.
 */
export const ledgerFailover: Scenario = ledgerScenario({
  name: "ledger-failover",
  summary: "writers resume while other clients recover their ledgers",
  roles: { bookie: [3, 4, 5], writer: 3, reader: 3 },
  faults: {
    "process.powerLoss": [0, 0.5],
    "process.downMax": [200 * millisecond, 3 * second],
    "process.pauseMax": [200 * millisecond, 6 * second],
  },
  disturbances: {
    wrongClock: { every: [0, 3 * second, 9 * second] },
    crashNode: { first: 2 * second, min: 1 * second, max: 6 * second },
    gracefulRestart: { min: 5 * second, max: 20 * second },
    pause: { min: 3 * second, max: 10 * second },
    reuseAddresses: { first: 1 * second, min: 3 * second, max: 9 * second },
    slowDisk: { min: 5 * second, max: 20 * second },
    laneLag: { min: 3 * second, max: 10 * second },
    anonymousBookies: { oneIn: 1 },
  },
  nemesis: (world) => machineFails(world, "writer"),
});
