import { ledgers } from "#sim/ledger/ledgers";
import type { Scenario } from "#sim/scenario";
import { bookieScenario, mildFaults } from "./service-scenario.ts";

type Specifics = Pick<Scenario, "name" | "summary" | "faults" | "disturbances"> & Partial<Scenario>;

/** The base of all ledger scenarios: bookies, writers and readers, with mild network and disk faults. */
export function ledgerScenario({ faults, ...specifics }: Specifics): Scenario {
  return bookieScenario({
    roles: { bookie: [4, 5], writer: 4, reader: 4 },
    rolesMin: { bookie: 3, writer: 1, reader: 1 },
    createService: ledgers,
    faults: { ...mildFaults, ...faults },
    ...specifics,
  });
}
