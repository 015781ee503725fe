import { kibibyte, millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { standardLoad } from "#sim/models/log/workload/loads";

/**
 * Two leaders take turns appending unreplicated entries, so the first has a suffix of several terms that
 * interleave with its rival's. Part of that suffix is temporarily or permanently unreadable while the rival's
 * entries replace it. Whatever the node infers, truncates and keeps, it must end up with the rival's log, and
 * none of its own entries may reappear.
 */
export const rivalTails: Scenario = {
  name: "rival-tails",
  summary: "divergent log suffixes are unreadable while being truncated",
  nodes: [3],
  duration: 60 * second,
  budget: "recoverable",
  workload: standardLoad,
  faults: {
    "network.slow": [0, 0.05],
    "disk.slow": [0, 0.1],
    "disk.survive": [0, 1],
    "disk.staleRead": { oneIn: 3, low: 0.001, high: 0.01 },
    "process.downMin": 10 * millisecond,
    "process.downMax": [50 * millisecond, 1 * second],
    "operator.majorityFirst": 1,
    "load.entryBytesMax": { oneIn: 3, low: kibibyte, high: 4 * kibibyte },
  },
  reaches: ["several-terms-cut", "damage-cut", "damage-mended", "leader-cut-own-entries", "two-leaders"],
  disturbances: {
    divergentSuffixes: { first: 2 * second, min: 3 * second, max: 9 * second },
    aimedCrash: {
      first: 5 * second,
      min: 5 * second,
      max: 20 * second,
      dangers: ["truncation", "committed"],
    },
    removalCrash: { first: 2 * second, min: 1 * second, max: 5 * second },
  },
};
