import { millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { logScenario, shortPartitions } from "./support/log-scenario.ts";

/**
 * Disks return EIO for syncs, writes and reads, sometimes during a campaign, an append or a truncation. The
 * node stops acknowledging and reports why. Data covered by a failed sync is lost in the next power loss,
 * even if a later sync succeeds. The node recovers when its process is restarted, by an operator or after a
 * crash.
 */
export const diskError: Scenario = logScenario({
  name: "disk-error",
  summary: "disks fail writes, syncs and reads with EIO",
  nodes: [1, 3, 5, 7],
  faults: {
    "network.loss": [0, 0.01],
    "network.slow": [0, 0.02],
    "disk.slow": [0, 0.02],
    "disk.syncMax": [1 * millisecond, 10 * millisecond],
    "disk.stall": [0, 0.0005],
    "disk.stallMax": [100 * millisecond, 1 * second],
    "disk.survive": [0, 1],
    "disk.ioError": [0, 0.0001],
    "disk.readError": [0, 0.005],
    "disk.writeError": [0, 0.0005],
    "disk.syncError": [0, 0.001],
    "process.powerLoss": [0.2, 1],
    "process.downMin": 10 * millisecond,
    "process.downMax": [50 * millisecond, 1 * second],
    "operator.away": { oneIn: 4, low: 1, high: 1 },
    "operator.majorityFirst": 1,
  },
  reaches: [
    "disk-failed",
    "failed-left-alone",
    "torn-tail-cut",
    "tail-truncated",
    "leader-cut-own-entries",
    "acknowledgement-lost",
    "reads-aborted",
  ],
  disturbances: {
    diskError: { first: 1 * second, min: 1 * second, max: 5 * second },
    crashNode: { first: 3 * second, min: 2 * second, max: 10 * second },
    partition: shortPartitions,
    loseTruncation: { first: 2 * second, min: 2 * second, max: 8 * second },
    loadError: { first: 1 * second, min: 1 * second, max: 4 * second },
    hungDisk: { first: 3 * second, min: 6 * second, max: 20 * second },
  },
});
