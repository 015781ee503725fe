import { kibibyte, millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { churningLoad } from "#sim/models/log/workload/loads";
import { logScenario } from "./support/log-scenario.ts";

/**
 * Each log retains only its latest entries, so snapshots are taken and segments deleted constantly. Nodes
 * crash during those steps, and some stay down until the log begins after everything that they have.
 */
export const retention: Scenario = logScenario({
  name: "retention",
  summary: "old entries are deleted while nodes fail and restart",
  nodes: [1, 2, 3, 5, 7],
  workload: { ...churningLoad, payloadBytesMin: 64, payloadBytesMax: 1_500 },
  faults: {
    "network.latencyMax": [500, 8 * millisecond],
    "network.loss": [0, 0.02],
    "network.reset": [0, 0.0005],
    "disk.slow": [0, 0.02],
    "disk.syncMax": [1 * millisecond, 15 * millisecond],
    "disk.survive": [0, 1],
    "process.powerLoss": [0, 1],
    "process.downMin": 10 * millisecond,
    "process.downMax": [500 * millisecond, 12 * second],
    "process.pauseMax": [500 * millisecond, 5 * second],
    "operator.majorityFirst": 1,
    "log.keepBytes": { oneIn: 1, low: 2 * kibibyte, high: 256 * kibibyte },
  },
  reaches: [
    "start-moved",
    "crash-in-snapshot",
    "started-from-snapshot",
    "start-outran-log",
    "tail-truncated",
    "torn-tail-cut",
  ],
  disturbances: {
    reelectLeader: { about: 6 * second },
    snapshotCrash: { first: 1 * second, min: 500 * millisecond, max: 6 * second },
    removalCrash: { first: 2 * second, min: 2 * second, max: 10 * second },
    rollCrash: { first: 2 * second, min: 3 * second, max: 12 * second },
    crashLeader: { first: 2 * second, min: 4 * second, max: 14 * second },
    crashNode: { first: 1 * second, min: 3 * second, max: 10 * second },
    powerLoss: { first: 5 * second, min: 8 * second, max: 30 * second },
    gracefulRestart: { first: 4 * second, min: 8 * second, max: 30 * second },
    partition: {
      first: 2 * second,
      min: 4 * second,
      max: 14 * second,
      last: { min: 300 * millisecond, max: 6 * second },
    },
    pause: { first: 3 * second, min: 6 * second, max: 20 * second },
    delayVoteRequests: { first: 2 * second, min: 4 * second, max: 16 * second },
  },
});
