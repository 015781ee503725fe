import { kibibyte, millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { brokerGroups } from "#sim/models/broker/brokers";
import { brokerScenario } from "./support/service-scenario.ts";

/** As `replace-disks`. Each new disk also needs an index of the retained messages. */
export const brokerReplaceDisks: Scenario = brokerScenario({
  name: "broker-replace-disks",
  summary: "disks of brokers are replaced in turn",
  createService: brokerGroups,
  faults: { "log.keepBytes": { oneIn: 1, low: 64 * kibibyte, high: 512 * kibibyte } },
  disturbances: { replaceDisks: { first: 2 * second, min: 20 * millisecond, max: 200 * millisecond } },
});
