import { millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { expiringStreams } from "#sim/models/stream/streams";
import { bookieScenario, mildFaults } from "./support/service-scenario.ts";

/** Proxies delete segments by age and by size. Once the writers have stopped, every ledger must expire. */
export const streamRetention: Scenario = bookieScenario({
  name: "stream-retention",
  summary: "idle streams expire, and busy ones are limited by size",
  roles: { bookie: 3, proxy: 2, writer: 2, reader: 1, metadata: [0, 0, 0, 3] },
  rolesMin: { bookie: 3, proxy: 1, writer: 1, reader: 1 },
  createService: expiringStreams,
  duration: 12 * second,
  faults: {
    ...mildFaults,
    "process.downMax": [200 * millisecond, 2 * second],
    "process.pauseMax": [200 * millisecond, 4 * second],
  },
  disturbances: {
    wrongClock: { every: [0, 3 * second, 9 * second] },
    crashNode: { first: 2 * second, min: 2 * second, max: 6 * second },
    pause: { min: 3 * second, max: 10 * second },
  },
});
