import { millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { churningLoad, standardLoad } from "#sim/models/log/workload/loads";
import { logScenario, replicationPoints } from "./support/log-scenario.ts";

/**
 * One disk, a majority or all fill up and are freed again. A full leader transfers leadership. With a
 * majority full, appends are rejected while elections and reads continue on the reserved space. Service
 * resumes automatically when space is freed.
 */
export const diskFull: Scenario = logScenario({
  name: "disk-full",
  summary: "disks fill up, even a majority, and are freed again",
  nodes: [1, 2, 3, 5, 7],
  // Segments roll about once per second, so that a full disk has an effect.
  workload: {
    ...churningLoad,
    appendsPerSecond: standardLoad.appendsPerSecond,
    payloadBytesMin: 64,
    payloadBytesMax: 2_000,
  },
  faults: {
    "network.latencyMax": [500, 5 * millisecond],
    "network.loss": [0, 0.01],
    "disk.syncMax": [1 * millisecond, 10 * millisecond],
    "disk.survive": [0, 1],
    "process.powerLoss": [0, 0.6],
    "process.downMax": [100 * millisecond, 3 * second],
    "operator.majorityFirst": 1,
  },
  reaches: [
    "leader-full",
    "no-op-on-reserve",
    "majority-full-refused",
    "full-handed-over",
    "full-yielded",
    "crash-before-first-commit",
  ],
  disturbances: {
    fullDisk: {
      first: 1 * second,
      min: 2 * second,
      max: 8 * second,
      last: { min: 1 * second, max: 6 * second },
    },
    crashLeader: { first: 2 * second, min: 4 * second, max: 12 * second },
    crashNode: { first: 3 * second, min: 5 * second, max: 20 * second },
    aimedCrash: { first: 2 * second, min: 3 * second, max: 9 * second, dangers: replicationPoints },
  },
});
