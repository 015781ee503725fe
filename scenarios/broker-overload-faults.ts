import type { Scenario } from "#sim/engine/scenario";
import { loadedBrokers } from "#sim/models/system/overload/services/brokers";
import { overloadWithFaults } from "./support/overload-scenario.ts";

export const brokerOverloadFaults: Scenario = overloadWithFaults(
  {
    name: "broker-overload-faults",
    summary: "brokers fail while their queues are full",
    roles: { broker: 3 },
  },
  loadedBrokers,
);
