import { millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { noWorkload } from "#sim/engine/scenario";
import { resets } from "#sim/models/system/backup/resets";

/** The command is run on restored metadata, or by mistake on a cluster that is in use. */
export const restoreReset: Scenario = {
  name: "restore-reset",
  summary: "restored metadata is reset, and other metadata is not",
  nodes: [],
  roles: { operator: 1 },
  createService: resets,
  duration: 10 * second,
  budget: "recoverable",
  workload: noWorkload,
  faults: { "process.downMax": [100 * millisecond, 500 * millisecond] },
  disturbances: {
    crashNode: { first: 500 * millisecond, min: 200 * millisecond, max: 2 * second },
    metadataBreak: { oneIn: [0, 15, 60] },
  },
};
