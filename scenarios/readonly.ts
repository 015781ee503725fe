import { millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { logScenario } from "./support/log-scenario.ts";

/**
 * Nodes are switched to read-only under load, or started that way, and switched back. Sometimes all of them
 * are. A read-only node follows, votes and serves reads. It transfers leadership away, and leads only if no
 * writable voter's log is up to date.
 */
export const readonly: Scenario = logScenario({
  name: "readonly",
  summary: "nodes turn read-only for a while and transfer leadership",
  nodes: [1, 2, 3, 5, 7],
  faults: {
    "network.latencyMax": [500, 5 * millisecond],
    "disk.syncMax": [1 * millisecond, 10 * millisecond],
    "disk.survive": [0, 1],
    "process.powerLoss": [0, 0.6],
    "process.downMax": [100 * millisecond, 3 * second],
    "process.pauseMax": 1 * second,
    "operator.majorityFirst": 1,
  },
  reaches: [
    "read-only-handed-over",
    "read-only-yielded",
    "read-only-led",
    "transfer-done",
    "crash-before-first-commit",
    "paused-leader-deposed",
  ],
  disturbances: {
    readOnly: {
      first: 1 * second,
      min: 1 * second,
      max: 6 * second,
      last: { min: 500 * millisecond, max: 10 * second },
    },
    allReadOnly: {
      first: 10 * second,
      min: 12 * second,
      max: 30 * second,
      last: { min: 1 * second, max: 4 * second },
    },
    crashLeader: { first: 2 * second, min: 4 * second, max: 12 * second },
    crashNode: { first: 3 * second, min: 5 * second, max: 20 * second },
    aimedCrash: {
      first: 2 * second,
      min: 3 * second,
      max: 9 * second,
      dangers: ["campaign", "first-append", "acknowledged", "transfer"],
    },
    pause: { min: 6 * second, max: 20 * second },
  },
});
