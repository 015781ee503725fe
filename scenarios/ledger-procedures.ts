import { millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { noWorkload } from "#sim/engine/scenario";
import { operatorProcedures } from "#sim/models/ledger/procedures/operator-procedures";
import { mildFaults } from "./support/service-scenario.ts";

/**
 * An operator restores the metadata, returns a bookie to an old copy of its disk, or decommissions one that is cut off
 * from the metadata. Writers that were fenced before then resume.
 */
export const ledgerProcedures: Scenario = {
  name: "ledger-procedures",
  summary: "fenced writers resume after restores and decommissions",
  nodes: [],
  roles: { bookie: 3 },
  createService: operatorProcedures,
  duration: 60 * second,
  budget: "recoverable",
  workload: noWorkload,
  faults: {
    ...mildFaults,
    "process.powerLoss": [0, 0.5],
    "process.downMax": [100 * millisecond, 2 * second],
  },
  disturbances: {
    crashNode: { first: 3 * second, min: 2 * second, max: 25 * second },
    metadataBreak: { oneIn: [0, 400] },
    metadataRestore: { oneIn: 1 },
    cookieRestore: { oneIn: 1 },
    cutOffDecommission: { oneIn: 1 },
  },
};
