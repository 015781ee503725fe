import { millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { noWorkload } from "#sim/engine/scenario";
import { brokersWithPlannedStops } from "#sim/models/broker/planned-stops";

/** Planned stops must cause no error, so this scenario has no faults of machines. */
export const brokerDrain: Scenario = {
  name: "broker-drain",
  summary: "brokers stop on purpose under producers that cache routes",
  nodes: [],
  roles: { broker: 3, names: 1 },
  rolesMin: { broker: 3, names: 1 },
  createService: brokersWithPlannedStops,
  duration: 40 * second,
  budget: "recoverable",
  workload: noWorkload,
  faults: {
    "network.latencyMax": [500, 10 * millisecond],
    "disk.syncMax": [1 * millisecond, 30 * millisecond],
  },
  disturbances: { indexAccident: { every: [0, 2 * second] }, brokerClockError: { oneIn: [0, 1, 1, 1] } },
};
