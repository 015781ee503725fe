import { millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { standardLoad } from "#sim/models/log/workload/loads";

/**
 * The load is light and stops for seconds at a time. The group must keep its leader, transfer leadership and
 * detect missing entries without new appends. Nodes crash during bootstrap, and disks temporarily fail all
 * reads.
 */
export const idle: Scenario = {
  name: "idle",
  summary: "clients are mostly idle, and the group stays available",
  nodes: [1, 2, 3, 5],
  groups: [1, 2],
  duration: 60 * second,
  budget: "recoverable",
  workload: { ...standardLoad, clients: 2, appendsPerSecond: 6, transferEvery: 4 * second },
  faults: {
    "network.latencyMax": [500, 5 * millisecond],
    "disk.syncMax": [1 * millisecond, 10 * millisecond],
    "disk.survive": [0, 1],
    "clock.driftMax": [0, 10_000],
    "process.downMax": [200 * millisecond, 5 * second],
    "operator.majorityFirst": 1,
  },
  reaches: ["transfer-done", "transfer-failed"],
  disturbances: {
    crashDuringBootstrap: { min: 5 * millisecond, max: 80 * millisecond },
    idleClients: { first: 1 * second, min: 2 * second, max: 10 * second },
    nearlyFull: { first: 2 * second, min: 2 * second, max: 10 * second },
    readOutage: { first: 2 * second, min: 2 * second, max: 8 * second },
    crashNode: { first: 5 * second, min: 5 * second, max: 20 * second },
  },
};
