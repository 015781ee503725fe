import { millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { proxyRestarts } from "#sim/models/queue/proxy-restarts";
import { brokerScenario } from "./support/service-scenario.ts";

/** Clock errors and pauses are short beside a lease, as they are beside the real one of a minute. */
export const brokerProxy: Scenario = brokerScenario({
  name: "broker-proxy",
  summary: "push consumers keep their messages as their proxy restarts",
  createService: proxyRestarts,
  duration: 25 * second,
  faults: {
    "clock.skewMax": { oneIn: 2, low: 10 * millisecond, high: 1 * second },
    "process.downMax": [200 * millisecond, 1_500 * millisecond],
    "process.pauseMax": [200 * millisecond, 2 * second],
  },
  disturbances: {
    proxyRestart: { oneIn: [3, 8] },
    workerCrash: { oneIn: [0, 20] },
    crashLeader: { first: 2 * second, min: 6 * second, max: 20 * second },
    gracefulRestart: { min: 6 * second, max: 20 * second },
    pause: { min: 6 * second, max: 20 * second },
    partition: { min: 8 * second, max: 25 * second, last: { min: 500 * millisecond, max: 2 * second } },
  },
});
