import { millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { streamsWithProgress } from "#sim/models/stream/streams";
import { bookieScenario } from "./support/service-scenario.ts";

/**
 * Machines restart and pause only occasionally, so most operations on streams succeed, and a fault-free proxy
 * must keep acknowledging records.
 */
export const streamOperations: Scenario = bookieScenario({
  name: "stream-operations",
  summary: "all operations on streams, with orderly restarts",
  roles: { bookie: [3, 4], proxy: 2, writer: 2, reader: 2 },
  rolesMin: { bookie: 3, proxy: 1, writer: 1, reader: 1 },
  createService: streamsWithProgress,
  duration: 20 * second,
  faults: {
    "network.latencyMax": [500, 5 * millisecond],
    "disk.syncMax": [1 * millisecond, 10 * millisecond],
    "clock.driftMax": [0, 10_000],
    "process.downMax": [100 * millisecond, 500 * millisecond],
    "process.pauseMax": [200 * millisecond, 4 * second],
  },
  disturbances: {
    gracefulRestart: { first: 2 * second, min: 2 * second, max: 6 * second },
    laneLag: { min: 10 * second, max: 40 * second },
    pause: { min: 5 * second, max: 15 * second },
  },
});
