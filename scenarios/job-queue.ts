import { millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { jobQueues } from "#sim/models/queue/job-queues";
import { brokerScenario } from "./support/service-scenario.ts";

/**
 * The real queue client on two broker groups, under the brokers' faults. The retention time does not pass, as it does in `job-retention`.
 * Clocks are wrong by seconds at most, because a lease or a delay lasts until a time on the leader's clock.
 */
export const jobQueue: Scenario = brokerScenario({
  name: "job-queue",
  summary: "queue workers crash and stall while their brokers fail",
  roles: { broker: 3, names: 1, second: [1, 3] },
  rolesMin: { broker: 1, second: 0 },
  createService: jobQueues,
  duration: 12 * second,
  faults: {
    "clock.skewMax": { oneIn: 2, low: 10 * millisecond, high: 2 * second },
    "disk.bitRot": [0, 0.3],
    "process.powerLoss": [0, 0.8],
    "process.downMax": [200 * millisecond, 1_500 * millisecond],
    "process.pauseMax": [200 * millisecond, 4 * second],
  },
  disturbances: {
    workerCrash: { oneIn: [0, 6, 20] },
    workerStall: { oneIn: [0, 6, 20] },
    crashLeader: { first: 1 * second, min: 3 * second, max: 9 * second },
    crashNode: { first: 1 * second, min: 2 * second, max: 9 * second },
    gracefulRestart: { min: 3 * second, max: 10 * second },
    powerLoss: { first: 1 * second, about: 20 * second },
    pause: { min: 3 * second, max: 10 * second },
    partition: { min: 4 * second, max: 12 * second, last: { min: 500 * millisecond, max: 2 * second } },
    reuseAddresses: { first: 1 * second, about: 15 * second },
    slowDisk: { min: 5 * second, max: 20 * second },
    corruptLog: { first: 2 * second, about: 12 * second },
    wipe: { first: 4 * second, about: 30 * second },
  },
});
