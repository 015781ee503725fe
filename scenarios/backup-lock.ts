import { millisecond, second } from "#core/base/units";
import { noWorkload, type Scenario } from "#sim/engine/scenario";
import { sharedDestination } from "#sim/models/system/backup/shared-destination";

/** Writers stall until their lock expires, and wake at any step. The disk is fast, so no other writer may lose it. */
export const backupLock: Scenario = {
  name: "backup-lock",
  summary: "several machines back up to one directory, and stall",
  nodes: [],
  roles: { share: 1 },
  createService: sharedDestination,
  workload: noWorkload,
  duration: 40 * second,
  budget: "recoverable",
  faults: {
    "disk.syncMax": [1 * millisecond, 5 * millisecond],
    "disk.survive": [0, 1],
    "process.powerLoss": [0, 1],
    "process.downMax": [100 * millisecond, 500 * millisecond],
  },
  disturbances: {
    stalledBackup: { oneIn: [100, 300] },
    cancelledBackup: { oneIn: [4, 12] },
    crashNode: { first: 2 * second, min: 2 * second, max: 12 * second },
  },
};
