import type { Scenario } from "#sim/engine/scenario";
import { loadedLedgers } from "#sim/models/system/overload/services/ledgers";
import { overloadWithFaults } from "./support/overload-scenario.ts";

export const ledgerOverloadFaults: Scenario = overloadWithFaults(
  {
    name: "ledger-overload-faults",
    summary: "bookies fail while their queues are full",
    roles: { bookie: [3, 4] },
  },
  loadedLedgers,
);
