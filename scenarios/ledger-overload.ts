import type { Scenario } from "#sim/engine/scenario";
import { loadedLedgers } from "#sim/models/system/overload/services/ledgers";
import { batches, bursts, largeWrites, overloadScenario, reader } from "./support/overload-scenario.ts";

export const ledgerOverload: Scenario = overloadScenario(
  {
    name: "ledger-overload",
    summary: "bookies get more load than their hardware can take",
    roles: { bookie: [3, 4] },
  },
  loadedLedgers,
  [largeWrites, ...batches, ...bursts, reader],
);
