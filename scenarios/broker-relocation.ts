import { kibibyte } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { relocatedBrokers } from "#sim/models/system/relocation/brokers";
import { growAndMove } from "./grow-and-move.ts";
import { brokerFaults } from "./support/service-scenario.ts";

export const brokerRelocation: Scenario = {
  ...growAndMove,
  name: "broker-relocation",
  summary: "a broker group grows, moves and is replaced",
  roles: { broker: 1, spare: 5, names: 1 },
  rolesMin: { broker: 1, spare: 2 },
  // A follower registers under the number in its id.
  machineNames: { spare: ["broker1", "broker2", "broker3", "broker4", "broker5"] },
  createService: relocatedBrokers,
  disturbances: { ...growAndMove.disturbances, ...brokerFaults },
  faults: {
    ...growAndMove.faults,
    "load.clients": 1,
    "log.keepBytes": { oneIn: 2, low: 64 * kibibyte, high: 512 * kibibyte },
    "log.checkpointBytes": { oneIn: 2, low: 32 * kibibyte, high: 256 * kibibyte },
  },
};
