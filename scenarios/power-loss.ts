import { millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { logScenario, replicationPoints, shortPartitions } from "./support/log-scenario.ts";

/**
 * All nodes repeatedly lose power at almost the same time, and with it everything unsynced: entries, votes,
 * truncations and directory entries. Any sectors of an unsynced write may survive. Short partitions, and
 * first entries that reach only one slow disk, leave suffixes to truncate. Some crashes occur while a segment
 * is created and again when the log rolls into it, and some during a truncation.
 */
export const powerLoss: Scenario = logScenario({
  name: "power-loss",
  summary: "all nodes repeatedly lose power and their unsynced data",
  nodes: [1, 2, 3, 5, 7],
  faults: {
    "network.loss": [0, 0.02],
    "network.slow": [0, 0.02],
    "disk.slow": [0, 0.03],
    "disk.syncMax": [1 * millisecond, 20 * millisecond],
    "disk.survive": [0, 1],
    "process.powerLoss": 1,
    "process.downMin": 10 * millisecond,
    "process.downMax": [50 * millisecond, 2 * second],
    "operator.majorityFirst": 1,
  },
  reaches: [
    "torn-tail-cut",
    "tail-truncated",
    "leader-cut-own-entries",
    "crash-before-first-commit",
    "vote-refused-for-log",
    "candidate-outrun",
    "acknowledgement-lost",
    "split-vote",
  ],
  disturbances: {
    powerLoss: { first: 3 * second, min: 2 * second, max: 8 * second },
    crashLeader: { first: 2 * second, min: 3 * second, max: 12 * second },
    aimedCrash: { first: 1 * second, min: 1 * second, max: 5 * second, dangers: replicationPoints },
    partition: shortPartitions,
    slowDisk: { min: 4 * second, max: 15 * second },
    rollCrash: { first: 1 * second, min: 500 * millisecond, max: 4 * second },
    delayVoteRequests: { first: 2 * second, min: 2 * second, max: 10 * second },
    loneAppend: { first: 1 * second, min: 2 * second, max: 6 * second },
  },
});
