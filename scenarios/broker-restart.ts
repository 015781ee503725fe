import { kibibyte, millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { brokerGroups } from "#sim/models/broker/brokers";
import { brokerScenario } from "./support/service-scenario.ts";

/** Brokers with slow disks are stopped and killed in quick succession, often before the last hand-over has ended. */
export const brokerRestart: Scenario = brokerScenario({
  name: "broker-restart",
  summary: "brokers with slow disks restart in quick succession",
  createService: brokerGroups,
  duration: 20 * second,
  faults: {
    "disk.slow": 0.6,
    "disk.slowMax": 20 * millisecond,
    "process.downMin": 10 * millisecond,
    "process.downMax": 50 * millisecond,
    "load.clients": 1,
    "log.checkpointBytes": 16 * kibibyte,
  },
  disturbances: {
    gracefulRestart: { first: 1 * second, min: 20 * millisecond, max: 600 * millisecond },
    crashNode: { first: 1 * second, min: 200 * millisecond, max: 2 * second },
  },
});
