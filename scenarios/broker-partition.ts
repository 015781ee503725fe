import { kibibyte, millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { brokerGroups } from "#sim/models/broker/brokers";
import { brokerFaults, mildFaults, serviceScenario } from "./support/service-scenario.ts";

/**
 * Leaders are partitioned, paused or unable to write, and are re-elected later with their in-memory state
 * intact.
 */
export const brokerPartition: Scenario = serviceScenario({
  name: "broker-partition",
  summary: "brokers are partitioned or paused, then lead again",
  roles: { broker: 3, names: [1, 2] },
  createService: brokerGroups,
  duration: 10 * second,
  faults: {
    ...mildFaults,
    "clock.skewMax": { oneIn: 2, low: 10 * millisecond, high: 5 * second },
    "clock.jumpMax": [100 * millisecond, 20 * second],
    "process.pauseMax": [500 * millisecond, 2 * second],
    "log.keepBytes": { oneIn: 2, low: 64 * kibibyte, high: 512 * kibibyte },
  },
  disturbances: {
    ...brokerFaults,
    freezeLeader: { first: 1 * second, min: 2 * second, max: 6 * second },
    pause: { first: 1 * second, min: 2 * second, max: 8 * second },
    partition: { min: 1 * second, max: 5 * second, last: { min: 500 * millisecond, max: 2 * second } },
    slowDisk: { min: 5 * second, max: 20 * second },
    clockJump: { first: 1 * second, about: 4 * second },
    readOnly: { first: 1 * second, about: 4 * second, last: { min: 200 * millisecond, max: 1 * second } },
    fullDisk: { first: 2 * second, about: 10 * second, last: { min: 500 * millisecond, max: 2 * second } },
  },
});
