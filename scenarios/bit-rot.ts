import { millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { logScenario, replicationPoints } from "./support/log-scenario.ts";

/**
 * Corrupts synced data on a minority of the voters at a time: bit flips on running and stopped nodes, loss of
 * whole batches (also across a term change), misdirected writes and stale reads. Recovery, reads and
 * catching-up peers find the corruption, and it is repaired from other nodes without losing anything
 * acknowledged. Leadership changes and crashes make the logs diverge where they are corrupt.
 */
export const bitRot: Scenario = logScenario({
  name: "bit-rot",
  summary: "disks corrupt, misdirect and misread data; peers repair it",
  nodes: [3, 5, 7],
  faults: {
    "network.loss": [0, 0.01],
    "network.slow": [0, 0.02],
    "disk.slow": [0, 0.02],
    "disk.syncMax": [1 * millisecond, 10 * millisecond],
    "disk.stall": [0, 0.0002],
    "disk.survive": [0, 1],
    "disk.bitRot": [0.1, 0.8],
    "disk.rot": [0, 0.05],
    "disk.staleRead": [0, 0.02],
    "disk.misdirectedRead": [0, 0.02],
    "disk.misdirectedWrite": [0, 0.004],
    "process.powerLoss": [0, 0.7],
    "process.downMin": 10 * millisecond,
    "process.downMax": [50 * millisecond, 2 * second],
    "operator.majorityFirst": 1,
  },
  reaches: [
    "damage-mended",
    "damage-cut",
    "disk-failed",
    "tail-truncated",
    "leader-cut-own-entries",
    "torn-tail-cut",
    "two-leaders",
  ],
  disturbances: {
    corruptLog: { first: 2 * second, min: 800 * millisecond, max: 4 * second },
    crashNode: { first: 3 * second, min: 2 * second, max: 8 * second },
    aimedCrash: { first: 2 * second, min: 2 * second, max: 8 * second, dangers: replicationPoints },
    partition: {
      first: 2 * second,
      min: 2 * second,
      max: 8 * second,
      last: { min: 300 * millisecond, max: 2 * second },
      kinds: ["old-leader", "old-leader", "halves"],
    },
    loneAppend: { first: 2 * second, min: 2 * second, max: 8 * second },
    corruptSuffix: { first: 3 * second, min: 3 * second, max: 10 * second },
    corruptAfterShutdown: { first: 2 * second, min: 2 * second, max: 8 * second },
    divergentSuffixes: { first: 3 * second, min: 4 * second, max: 10 * second },
  },
});
