import { millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { sourceProofs } from "#sim/models/system/backup/source-proofs";
import { mildFaults, serviceScenario } from "./support/service-scenario.ts";

/** Followers that lag, slow disks and deposed leaders must not date a backup too late. */
export const backupProof: Scenario = serviceScenario({
  name: "backup-proof",
  summary: "members prove that a backup is current",
  roles: { member: [3, 3, 5] },
  createService: sourceProofs,
  duration: 12 * second,
  faults: {
    ...mildFaults,
    "process.powerLoss": [0, 0.6],
    "process.downMax": [100 * millisecond, 2 * second],
    "process.pauseMax": [200 * millisecond, 3 * second],
  },
  disturbances: {
    crashNode: { first: 1 * second, min: 1 * second, max: 6 * second },
    pause: { min: 1 * second, max: 5 * second },
    partition: { min: 1 * second, max: 4 * second },
    slowDisk: { min: 2 * second, max: 8 * second },
  },
});
