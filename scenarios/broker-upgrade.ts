import { kibibyte, millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { upgradedBrokerGroups } from "#sim/models/broker/brokers";
import { brokerScenario } from "./support/service-scenario.ts";

/** The formats are held with `compatibleWith`, and released by rolling restarts. Disks are lost after that. */
export const brokerUpgrade: Scenario = brokerScenario({
  name: "broker-upgrade",
  summary: "brokers hold back new formats until an upgrade is finalized",
  createService: upgradedBrokerGroups,
  faults: {
    "process.downMax": 200 * millisecond,
    "log.keepBytes": { oneIn: 2, low: 64 * kibibyte, high: 512 * kibibyte },
    "log.checkpointBytes": { oneIn: 2, low: 32 * kibibyte, high: 256 * kibibyte },
  },
  disturbances: {
    brokerReset: { oneIn: 40 },
    crashLeader: { first: 1 * second, min: 2 * second, max: 6 * second },
    partition: { min: 4 * second, max: 12 * second, last: { min: 500 * millisecond, max: 1 * second } },
    wipe: { first: 8 * second, min: 1 * second, max: 2 * second },
  },
});
