import { kibibyte } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { agingBrokers } from "#sim/models/broker/brokers";
import { brokerFailover } from "./broker-failover.ts";

/** Finished messages expire within seconds, and the others are carried forward. Some runs also have a size limit. */
export const brokerRetention: Scenario = {
  ...brokerFailover,
  name: "broker-retention",
  summary: "finished messages expire by age while brokers fail",
  createService: agingBrokers,
  faults: {
    ...brokerFailover.faults,
    "log.keepBytes": { oneIn: 4, low: 256 * kibibyte, high: 1_024 * kibibyte },
  },
};
