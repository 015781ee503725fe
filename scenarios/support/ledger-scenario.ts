import { kibibyte, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import type { NemesisPlan } from "#sim/faults/plan";
import type { FaultRanges } from "#sim/faults/settings";
import { ledgers } from "#sim/models/ledger/ledgers";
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

const ledgerFaults: NemesisPlan = {
  diskAccident: { every: [0, 3 * second, 3 * second] },
  backgroundBug: { oneIn: 6 },
  corruptResponse: { oneIn: [0, 60] },
  failedCopy: { oneIn: 3 },
  journalCrash: { oneIn: 1 },
  lateAcknowledgement: { oneIn: 5 },
  lostLock: { oneIn: 4 },
  lostRegistration: { oneIn: 6 },
  protectedLedger: { oneIn: 3 },
  startupMetadata: { oneIn: 2 },
  unreadableLedger: { oneIn: [0, 2] },
};

/** The base of all ledger scenarios: bookies, writers and readers, with mild network and disk faults. */
export function ledgerScenario({ faults, roles, disturbances, ...specifics }: Specifics): Scenario {
  // Complete metadata servers double the cost of a run. Each scenario has them with other seeds.
  const metadata = [0, 0, 0, 0].with((specifics.name.length + 1) % 4, 3);
  return bookieScenario({
    roles: { bookie: [4, 5], writer: 3, reader: 2, metadata, ...roles },
    duration: 25 * second,
    rolesMin: { bookie: 3, writer: 1, reader: 1 },
    createService: ledgers(specifics.name),
    faults: { ...mildFaults, ...diskErrors, ...smallBuffers, ...faults },
    disturbances: { ...ledgerFaults, ...disturbances },
    ...specifics,
  });
}
