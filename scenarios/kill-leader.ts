import { second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { standardLoad } from "#sim/models/log/workload/loads";

/**
 * The smallest scenario: while clients append and read, the leader is killed once and later restarts. The
 * others must elect a new leader that has every acknowledged entry, and retried appends must be stored
 * exactly once.
 */
export const killLeader: Scenario = {
  name: "kill-leader",
  summary: "the leader is killed once under load",
  nodes: [3],
  duration: 60 * second,
  budget: "recoverable",
  workload: standardLoad,
  faults: { "process.downMin": 1 * second, "process.downMax": 10 * second, "operator.majorityFirst": 1 },
  reaches: ["retry-deduplicated"],
  disturbances: {
    crashLeader: { min: 10 * second, max: 40 * second, once: true },
  },
};
