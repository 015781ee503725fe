import { millisecond, second } from "#core/base/units";
import { brokerGroups } from "#sim/broker/brokers";
import type { Scenario } from "#sim/scenario";
import { mildFaults, serviceScenario } from "./support/service-scenario.ts";

/**
 * Leaders are partitioned or paused, and are re-elected later with their in-memory state intact: no process
 * exits.
 */
export const brokerPartition: Scenario = serviceScenario({
  name: "broker-partition",
  summary: "brokers are partitioned or paused, then lead again",
  roles: { broker: 3, names: 1 },
  createService: brokerGroups,
  faults: {
    ...mildFaults,
    "clock.driftMax": [0, 2_000],
    "process.pauseMax": [500 * millisecond, 5 * second],
  },
  disturbances: {
    pause: { first: 1 * second, min: 1 * second, max: 5 * second },
    partition: { min: 1 * second, max: 5 * second, last: { min: 500 * millisecond, max: 4 * second } },
    slowDisk: { min: 5 * second, max: 20 * second },
  },
});
