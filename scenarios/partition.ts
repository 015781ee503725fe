import { kibibyte, mebibyte, millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { churningLoad } from "#sim/models/log/workload/loads";
import { logScenario } from "./support/log-scenario.ts";

/**
 * The network partitions and heals: in halves, in one direction, with the old leader in a minority, in a
 * ring, and around a paused leader that then receives client calls before it learns of its successor. Two
 * groups share the nodes and their connections, so a deposed leader of one may lead the other.
 */
export const partitions: Scenario = logScenario({
  name: "partition",
  summary: "partitions of every kind, with the old leader in a minority",
  nodes: [2, 3, 5, 7],
  groups: 2,
  workload: { ...churningLoad, clients: 3, appendsPerSecond: 24, getsPerSecond: 3, readIndexesPerSecond: 6 },
  faults: {
    "network.latencyMax": { oneIn: 2, low: 1 * millisecond, high: 32 * millisecond },
    "network.slow": [0, 0.05],
    "network.loss": [0, 0.05],
    "network.duplicate": [0, 0.05],
    "network.duplicateMax": [0, 3 * second],
    "network.refuse": [0, 0.1],
    "network.bufferBytes": { oneIn: 3, low: kibibyte, high: mebibyte },
    "network.bufferFrames": { oneIn: 3, low: 2, high: 1_024 },
    "disk.slow": [0, 0.01],
    "disk.survive": [0, 1],
    "clock.driftMax": [0, 10_000],
    "process.powerLoss": [0, 0.5],
    "operator.majorityFirst": 1,
    "load.entryBytesMax": { oneIn: 3, low: kibibyte, high: 4 * kibibyte },
  },
  reaches: [
    "tail-truncated",
    "leader-cut-own-entries",
    "acknowledgement-lost",
    "reads-aborted",
    "candidate-outrun",
    "split-vote",
    "stepped-down-without-quorum",
    "two-leaders",
    "paused-leader-deposed",
    "transfer-failed",
  ],
  disturbances: {
    partition: {
      first: 2 * second,
      min: 1 * second,
      max: 6 * second,
      last: { min: 500 * millisecond, max: 6 * second },
      kinds: ["old-leader", "old-leader", "halves", "one-way", "deaf", "ring"],
    },
    clog: { min: 3 * second, max: 15 * second, last: { min: 100 * millisecond, max: 2 * second } },
    crashNode: { first: 5 * second, min: 8 * second, max: 25 * second },
    aimedCrash: {
      first: 4 * second,
      min: 5 * second,
      max: 15 * second,
      dangers: ["campaign", "truncation", "committed"],
    },
    freezeLeader: { first: 3 * second, min: 5 * second, max: 12 * second },
    delayVoteRequests: { first: 2 * second, min: 2 * second, max: 10 * second },
    laneLag: { first: 1 * second, min: 500 * millisecond, max: 4 * second },
    delayHeartbeatResponses: { first: 2 * second, min: 4 * second, max: 12 * second },
    staleTermResponses: { first: 2 * second, min: 2 * second, max: 6 * second },
    pause: { min: 8 * second, max: 25 * second },
    removalCrash: { first: 2 * second, min: 1 * second, max: 5 * second },
  },
});
