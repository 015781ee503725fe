import { millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { streams } from "#sim/models/stream/streams";
import { bookieScenario } from "./support/service-scenario.ts";

/**
 * Write proxies, bookies, writers and readers are partitioned, sometimes in one direction, and some also
 * pause or crash.
 */
export const streamPartition: Scenario = bookieScenario({
  name: "stream-partition",
  summary: "write proxies, bookies and clients are partitioned",
  roles: { bookie: [3, 4], proxy: 3, writer: 2, reader: 2 },
  rolesMin: { bookie: 3, proxy: 1, writer: 1, reader: 1 },
  createService: streams,
  duration: 25 * second,
  faults: {
    "network.latencyMax": { oneIn: 2, low: 1 * millisecond, high: 32 * millisecond },
    "network.slow": [0, 0.05],
    "network.reset": [0, 0.0005],
    "network.refuse": [0, 0.05],
    "network.stall": [0, 0.001],
    "network.halfOpen": [0, 0.5],
    "disk.survive": [0, 1],
    "clock.driftMax": [0, 10_000],
    "process.powerLoss": [0, 0.5],
    "process.pauseMax": [200 * millisecond, 10 * second],
  },
  disturbances: {
    partition: {
      first: 2 * second,
      min: 1 * second,
      max: 6 * second,
      last: { min: 500 * millisecond, max: 8 * second },
    },
    clog: { min: 1 * second, max: 5 * second, last: { min: 100 * millisecond, max: 4 * second } },
    crashNode: { first: 5 * second, min: 3 * second, max: 10 * second },
    pause: { min: 4 * second, max: 12 * second },
    fullDisk: { min: 8 * second, max: 30 * second, last: { min: 1 * second, max: 10 * second } },
  },
});
