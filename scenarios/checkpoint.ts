import { kibibyte, millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { regimeNames } from "#sim/faults/regimes";
import { churningLoad } from "#sim/models/log/workload/loads";

/**
 * Nodes write checkpoints constantly and start from them, so they participate before they have read their
 * older data. That data is corrupted in the meantime, on a minority of the voters at a time, and readers,
 * peers or the node's scrubber find it. Some runs also enable retention.
 */
export const checkpoint: Scenario = {
  name: "checkpoint",
  summary: "nodes start from checkpoints while older data is corrupted",
  nodes: [1, 2, 3, 5, 7],
  duration: 60 * second,
  budget: "recoverable",
  workload: churningLoad,
  faults: {
    "network.loss": [0, 0.01],
    "disk.slow": [0, 0.02],
    "disk.syncMax": [1 * millisecond, 15 * millisecond],
    "disk.survive": [0, 1],
    "disk.readError": [0, 0.001],
    "disk.bitRot": [0, 0.6],
    "disk.rot": [0, 0.05],
    "disk.misdirectedWrite": [0, 0.002],
    "process.powerLoss": [0, 1],
    "process.downMin": 10 * millisecond,
    "process.downMax": [50 * millisecond, 4 * second],
    "operator.majorityFirst": 1,
    "log.keepBytes": { oneIn: 3, low: 32 * kibibyte, high: 512 * kibibyte },
    "log.checkpointBytes": { oneIn: 1, low: 4 * kibibyte, high: 128 * kibibyte },
  },
  reaches: [
    "started-from-checkpoint",
    "damage-mended",
    "start-moved",
    "tail-truncated",
    "torn-tail-cut",
    "crash-in-snapshot",
  ],
  regimes: regimeNames,
  disturbances: {
    crashDuringFetch: { min: 500 * millisecond, max: 3 * second },
    interleave: { about: 3 * second },
    crashNode: { first: 2 * second, min: 1 * second, max: 5 * second },
    crashLeader: { first: 2 * second, min: 4 * second, max: 14 * second },
    gracefulRestart: { first: 3 * second, min: 3 * second, max: 12 * second },
    powerLoss: { first: 5 * second, min: 6 * second, max: 20 * second },
    rollCrash: { first: 2 * second, min: 3 * second, max: 12 * second },
    removalCrash: { first: 2 * second, min: 3 * second, max: 12 * second },
    snapshotCrash: { first: 2 * second, min: 3 * second, max: 12 * second },
    corruptLog: { first: 2 * second, min: 1 * second, max: 6 * second },
    divergentSuffixes: { first: 3 * second, min: 5 * second, max: 15 * second },
    diskError: { first: 4 * second, min: 8 * second, max: 30 * second },
    nearlyFull: { first: 4 * second, min: 8 * second, max: 30 * second },
    partition: {
      first: 2 * second,
      min: 4 * second,
      max: 14 * second,
      last: { min: 300 * millisecond, max: 3 * second },
    },
  },
};
