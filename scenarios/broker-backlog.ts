import { kibibyte, second } from "#core/base/units";
import { brokersWithBacklog } from "#sim/broker/brokers";
import type { Scenario } from "#sim/scenario";
import { mildFaults, serviceScenario } from "./support/service-scenario.ts";

/** The waiting messages alone exceed the size limit, so their copies expire as soon as they are written. */
export const brokerBacklog: Scenario = serviceScenario({
  name: "broker-backlog",
  summary: "delayed messages exceed what retention keeps",
  roles: { broker: 3, names: 1 },
  rolesMin: { broker: 1 },
  createService: brokersWithBacklog,
  duration: 10 * second,
  faults: { ...mildFaults, "log.keepBytes": [64 * kibibyte, 128 * kibibyte] },
  disturbances: { crashLeader: { first: 4 * second, about: 8 * second } },
});
