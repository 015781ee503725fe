import { kibibyte, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import type { FaultRanges } from "#sim/faults/settings";
import { type LedgerFaults, ledgers } from "#sim/models/ledger/ledgers";
import { bookieScenario, mildFaults } from "./service-scenario.ts";

type Specifics = Pick<Scenario, "name" | "summary" | "faults" | "disturbances"> & Partial<Scenario>;

/** In some runs, disks return errors. */
const diskErrors: FaultRanges = {
  "disk.readError": { oneIn: 3, low: 0.0005, high: 0.005 },
  "disk.writeError": { oneIn: 3, low: 0.0001, high: 0.0005 },
  "disk.syncError": { oneIn: 3, low: 0.0002, high: 0.001 },
};

/** In some runs, send buffers fill up all the time. */
const smallBuffers: FaultRanges = {
  "network.bufferBytes": { oneIn: 4, low: kibibyte, high: 8 * kibibyte },
  "network.bufferFrames": { oneIn: 4, low: 2, high: 8 },
};

/** The base of all ledger scenarios: bookies, writers and readers, with mild network and disk faults. */
export function ledgerScenario(
  { faults, roles, ...specifics }: Specifics,
  accidents: LedgerFaults = {},
): Scenario {
  // Complete metadata servers double the cost of a run. Each scenario has them with other seeds.
  const metadata = [0, 0, 0, 0].with((specifics.name.length + 1) % 4, 3);
  return bookieScenario({
    roles: { bookie: [4, 5], writer: 3, reader: 2, metadata, ...roles },
    duration: 25 * second,
    rolesMin: { bookie: 3, writer: 1, reader: 1 },
    createService: ledgers(specifics.name, accidents),
    faults: { ...mildFaults, ...diskErrors, ...smallBuffers, ...faults },
    ...specifics,
  });
}
