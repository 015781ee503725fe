import { millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { noWorkload } from "#sim/engine/scenario";
import { unreadableLedgers } from "#sim/models/system/backup/unreadable-ledgers";

/** What the bookies report agrees with what a reader gets. */
export const ledgerUnreadable: Scenario = {
  name: "ledger-unreadable",
  summary: "bookies report a ledger without an intact copy",
  nodes: [],
  roles: { target: 3 },
  createService: unreadableLedgers,
  duration: 10 * second,
  budget: "recoverable",
  workload: noWorkload,
  faults: {
    "network.latencyMax": [500, 5 * millisecond],
    "process.downMax": [100 * millisecond, 2 * second],
  },
  disturbances: {
    crashNode: { first: 3 * second, min: 2 * second, max: 12 * second },
    metadataBreak: { oneIn: [0, 400] },
  },
};
