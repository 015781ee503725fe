import { millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { logScenario } from "./support/log-scenario.ts";

/**
 * A voter's directory is wiped. It restarts empty with a new directory id and receives entries again, but
 * neither leads nor counts towards a quorum until two committed entries have given it the lost directory's
 * vote. At most a minority is affected at a time, and the majority keeps working through crashes and
 * partitions.
 */
export const wiped: Scenario = logScenario({
  name: "wiped",
  summary: "voters lose their directories and regain their votes",
  nodes: [3, 5, 7],
  faults: {
    "network.latencyMax": [500, 5 * millisecond],
    "network.loss": [0, 0.02],
    "network.slow": [0, 0.02],
    "network.duplicate": [0, 0.02],
    // Longer than a restart, so that messages from the former directory arrive after those from the new one.
    "network.duplicateMax": [0, 3 * second],
    "disk.slow": [0, 0.01],
    "disk.survive": [0, 1],
    "process.powerLoss": [0, 0.5],
    "process.downMin": 10 * millisecond,
    "process.downMax": [100 * millisecond, 2 * second],
    "operator.majorityFirst": 1,
  },
  reaches: ["wiped-voter-back", "crash-before-first-commit", "acknowledgement-lost", "retry-deduplicated"],
  disturbances: {
    wipe: { first: 3 * second, min: 4 * second, max: 15 * second },
    crashLeader: { first: 3 * second, min: 4 * second, max: 12 * second },
    crashNode: { first: 5 * second, min: 6 * second, max: 20 * second },
    aimedCrash: {
      first: 4 * second,
      min: 4 * second,
      max: 12 * second,
      dangers: ["campaign", "first-append", "committed"],
    },
    partition: {
      first: 3 * second,
      min: 4 * second,
      max: 12 * second,
      last: { min: 300 * millisecond, max: 2 * second },
      kinds: ["old-leader", "halves", "one-way"],
    },
  },
});
