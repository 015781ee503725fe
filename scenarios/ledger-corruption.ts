import { millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { ledgerScenario } from "./support/ledger-scenario.ts";

/**
 * Entry logs are corrupted while bookies serve, compact and restart. Every entry keeps an intact copy. Some journals
 * also fail during a shutdown.
 */
export const ledgerCorruption: Scenario = ledgerScenario({
  name: "ledger-corruption",
  summary: "entry logs are corrupted, and bookies find and repair that",
  faults: {
    "process.powerLoss": [0, 0.6],
    "process.downMax": [100 * millisecond, 3 * second],
  },
  disturbances: {
    crashNode: { first: 3 * second, min: 2 * second, max: 8 * second },
    gracefulRestart: { min: 5 * second, max: 20 * second },
    slowDisk: { min: 8 * second, max: 25 * second },
    corruptEntryLog: { every: 250 * millisecond },
    failedShutdown: { oneIn: 100 },
    diskAccident: { every: 0 },
  },
});
