import { millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { backups } from "#sim/models/system/backup/backups";
import { bookieScenario, mildFaults } from "./support/service-scenario.ts";

/** Backups race with writers, retention and repair. The last one is restored into a cluster that fails too. */
export const streamBackup: Scenario = bookieScenario({
  name: "stream-backup",
  summary: "streams and ledgers are backed up and restored",
  roles: {
    bookie: [3, 4],
    proxy: 2,
    writer: 2,
    reader: 1,
    operator: 1,
    target: [3, 4],
    metadata: [0, 0, 0, 3],
  },
  rolesMin: { bookie: 3, proxy: 1, writer: 1, reader: 1, operator: 1, target: 3 },
  createService: backups,
  duration: 18 * second,
  faults: {
    ...mildFaults,
    "process.powerLoss": [0, 0.6],
    "process.downMax": [200 * millisecond, 3 * second],
    "process.pauseMax": [200 * millisecond, 4 * second],
  },
  disturbances: {
    cancelledBackup: { oneIn: 150 },
    backupPowerLoss: { oneIn: 4 },
    crashNode: { first: 2 * second, min: 500 * millisecond, max: 4 * second },
    wipe: { min: 3 * second, max: 20 * second },
    pause: { min: 2 * second, max: 8 * second },
    slowDisk: { min: 4 * second, max: 15 * second },
  },
});
