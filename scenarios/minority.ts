import { kibibyte, millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { standardLoad } from "#sim/models/log/workload/loads";

/**
 * One node at a time fails for a long time, in ways that are hard to detect. The majority stays healthy, so
 * every call must complete during the faults. Clients read a lot, from all nodes.
 */
export const minority: Scenario = {
  name: "minority",
  summary: "one node at a time fails, and all calls must complete",
  nodes: [3, 5],
  duration: 60 * second,
  budget: "recoverable",
  workload: {
    ...standardLoad,
    clients: 3,
    getsPerSecond: 10,
    readIndexesPerSecond: 20,
    burstEvery: 30 * second,
  },
  faults: {
    "network.latencyMax": [500, 5 * millisecond],
    "disk.survive": [0, 1],
    "log.checkpointBytes": { oneIn: 2, low: 8 * kibibyte, high: 64 * kibibyte },
  },
  reaches: ["tail-truncated"],
  hasFaultyMinority: true,
};
