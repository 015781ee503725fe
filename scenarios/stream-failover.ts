import { millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { streams } from "#sim/models/stream/streams";
import { machineFails } from "./support/machine-fails.ts";
import { bookieScenario, mildFaults } from "./support/service-scenario.ts";

/**
 * Write proxies crash or pause under load, and others take over their streams. Bookies, writers and readers
 * also fail and restart.
 */
export const streamFailover: Scenario = bookieScenario({
  name: "stream-failover",
  summary: "write proxies crash or pause, and others take over",
  roles: { bookie: [3, 4], proxy: 3, writer: 2, reader: 2 },
  rolesMin: { bookie: 3, proxy: 1, writer: 1, reader: 1 },
  createService: streams,
  duration: 25 * second,
  faults: {
    ...mildFaults,
    "process.powerLoss": [0, 0.6],
    "process.downMax": [200 * millisecond, 5 * second],
    "process.pauseMax": [200 * millisecond, 10 * second],
  },
  disturbances: {
    crashNode: { first: 2 * second, min: 500 * millisecond, max: 4 * second },
    gracefulRestart: { min: 3 * second, max: 12 * second },
    powerLoss: { min: 15 * second, max: 60 * second },
    pause: { min: 2 * second, max: 6 * second },
    reuseAddresses: { first: 1 * second, min: 3 * second, max: 9 * second },
    slowDisk: { min: 5 * second, max: 20 * second },
    wrongClock: { every: [3 * second, 9 * second] },
  },
  nemesis: (world) => machineFails(world, "proxy"),
});
