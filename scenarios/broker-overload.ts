import type { Scenario } from "#sim/engine/scenario";
import { loadedBrokers } from "#sim/models/system/overload/services/brokers";
import { bursts, catchUp, largeWrites, overloadScenario } from "./support/overload-scenario.ts";

/** It has no batch: a broker cannot know that a producer waits for longer than usual. */
export const brokerOverload: Scenario = overloadScenario(
  {
    name: "broker-overload",
    summary: "brokers get more load than their hardware can take",
    roles: { broker: 3 },
  },
  loadedBrokers,
  [largeWrites, catchUp, ...bursts],
);
