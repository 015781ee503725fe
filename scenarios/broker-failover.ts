import { kibibyte, millisecond, second } from "#core/base/units";
import { brokerGroups } from "#sim/broker/brokers";
import type { Scenario } from "#sim/scenario";
import { mildFaults, serviceScenario } from "./support/service-scenario.ts";

/** Brokers crash, pause or are partitioned while messages are sent, delivered, acknowledged and read. */
export const brokerFailover: Scenario = serviceScenario({
  name: "broker-failover",
  summary: "brokers crash or pause under producers and consumers",
  roles: { broker: 3, names: 1 },
  rolesMin: { broker: 1 },
  createService: brokerGroups,
  faults: {
    ...mildFaults,
    "clock.driftMax": [0, 2_000],
    "process.powerLoss": [0, 0.8],
    "process.downMax": [200 * millisecond, 4 * second],
    "process.pauseMax": [200 * millisecond, 5 * second],
    "log.keepBytes": { oneIn: 2, low: 32 * kibibyte, high: 256 * kibibyte },
  },
  disturbances: {
    crashNode: { first: 1 * second, min: 500 * millisecond, max: 4 * second },
    orderlyRestart: { min: 4 * second, max: 15 * second },
    powerLoss: { min: 15 * second, max: 60 * second },
    pause: { min: 2 * second, max: 8 * second },
    partition: { min: 4 * second, max: 12 * second, last: { min: 500 * millisecond, max: 5 * second } },
    slowDisk: { min: 5 * second, max: 20 * second },
  },
});
