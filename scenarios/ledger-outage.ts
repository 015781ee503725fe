import { second } from "#core/base/units";
import type { Scenario } from "#sim/scenario";
import { ledgerScenario } from "./support/ledger-scenario.ts";

/** Bookies stay down until they count as lost. With three there is no spare, and repair must leave open ledgers alone. */
export const ledgerOutage: Scenario = ledgerScenario(
  {
    name: "ledger-outage",
    summary: "bookies have long outages, with and without a spare",
    roles: { bookie: [3, 3, 4], writer: 2, reader: 1 },
    duration: 40 * second,
    faults: { "process.downMax": [15 * second, 30 * second] },
    disturbances: {
      crashNode: { first: 2 * second, min: 3 * second, max: 8 * second },
    },
  },
  { hasDiskAccidents: false },
);
