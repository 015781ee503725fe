import { ledgers } from "#sim/ledger/ledgers";
import type { Scenario } from "#sim/scenario";
import { littleFaults, serviceScenario } from "./service-scenario.ts";

type Own = Pick<Scenario, "name" | "summary" | "faults" | "disturbances"> & Partial<Scenario>;

/** The base of all ledger scenarios: bookies, writers and readers, with mild network and disk faults. */
export function ledgerScenario({ faults, ...own }: Own): Scenario {
  return serviceScenario({
    roles: { bookie: [4, 5], writer: 4, reader: 4 },
    rolesMin: { bookie: 3, writer: 1, reader: 1 },
    createService: ledgers,
    faults: { ...littleFaults, ...faults },
    ...own,
  });
}
