import { millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { churningLoad } from "#sim/models/log/workload/loads";
import { logScenario } from "./support/log-scenario.ts";

/**
 * No two clocks agree. Wall clocks are hours apart and jump. Monotonic clocks run fast or slow, so one node's
 * election timeout expires long before another's. Whole nodes pause and resume as if no time had passed.
 * Reads stay linearizable, because no lease depends on a clock.
 */
export const clock: Scenario = logScenario({
  name: "clock",
  summary: "clocks are skewed, drift and jump; nodes pause",
  nodes: [3, 5, 7],
  workload: { ...churningLoad, getsPerSecond: 8, readIndexesPerSecond: 8 },
  faults: {
    "network.latencyMax": [500, 10 * millisecond],
    "network.slow": [0, 0.05],
    "network.loss": [0, 0.02],
    "network.stall": [0, 0.001],
    "disk.slow": [0, 0.01],
    "disk.stall": [0, 0.0005],
    "disk.stallMax": [100 * millisecond, 2 * second],
    "clock.skewMax": [0, 3_600 * second],
    "clock.driftMax": [0, 80_000],
    "clock.jumpMax": [1 * second, 3_600 * second],
    "process.powerLoss": [0, 0.3],
    "process.pauseMax": [200 * millisecond, 4 * second],
    "operator.majorityFirst": 1,
  },
  reaches: ["paused-leader-deposed", "two-leaders", "reads-aborted", "retry-deduplicated"],
  disturbances: {
    clockJump: { first: 1 * second, min: 200 * millisecond, max: 4 * second },
    pause: { first: 2 * second, min: 500 * millisecond, max: 5 * second },
    freezeLeader: { first: 3 * second, min: 4 * second, max: 12 * second },
    delayHeartbeatResponses: { first: 2 * second, min: 2 * second, max: 6 * second },
    crashNode: { first: 5 * second, min: 8 * second, max: 30 * second },
  },
});
