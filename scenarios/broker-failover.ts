import { kibibyte, millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { brokerGroups } from "#sim/models/broker/brokers";
import { brokerScenario } from "./support/service-scenario.ts";

/** Brokers crash, pause or are partitioned while messages are sent, delivered, acknowledged and read. */
export const brokerFailover: Scenario = brokerScenario({
  name: "broker-failover",
  summary: "brokers crash or pause under producers and consumers",
  createService: brokerGroups,
  faults: {
    "clock.skewMax": { oneIn: 2, low: 10 * millisecond, high: 5 * second },
    "disk.bitRot": [0, 0.3],
    "disk.readError": { oneIn: 4, low: 0.0005, high: 0.002 },
    "process.powerLoss": [0, 0.8],
    "process.downMax": [200 * millisecond, 1_500 * millisecond],
    "process.pauseMax": [200 * millisecond, 2 * second],
    "log.keepBytes": { oneIn: 2, low: 64 * kibibyte, high: 512 * kibibyte },
    "log.checkpointBytes": { oneIn: 3, low: 32 * kibibyte, high: 256 * kibibyte },
  },
  disturbances: {
    wrongClock: { every: [0, 3 * second, 9 * second] },
    crashLeader: { first: 1 * second, min: 2 * second, max: 6 * second },
    crashNode: { first: 1 * second, min: 1 * second, max: 6 * second },
    gracefulRestart: { min: 3 * second, max: 10 * second },
    powerLoss: { first: 1 * second, about: 15 * second },
    pause: { min: 3 * second, max: 10 * second },
    partition: { min: 4 * second, max: 12 * second, last: { min: 500 * millisecond, max: 2 * second } },
    reuseAddresses: { first: 1 * second, about: 10 * second },
    slowDisk: { min: 5 * second, max: 20 * second },
    corruptLog: { first: 2 * second, about: 8 * second },
    wipe: { first: 4 * second, about: 20 * second },
  },
});
