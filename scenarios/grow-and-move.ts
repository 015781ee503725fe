import { kibibyte, millisecond, second } from "#core/base/units";
import { relocatedBrokers } from "#sim/relocation/brokers";
import { relocatedLog } from "#sim/relocation/log-nodes";
import { relocatedEnsemble } from "#sim/relocation/metadata-servers";
import type { Scenario } from "#sim/scenario";
import { mildFaults, serviceScenario } from "./support/service-scenario.ts";

export const growAndMove: Scenario = serviceScenario({
  name: "grow-and-move",
  summary: "a metadata ensemble grows, moves and is replaced",
  roles: { server: 1, spare: 5 },
  rolesMin: { server: 1, spare: 2 },
  createService: relocatedEnsemble,
  duration: 30 * second,
  faults: {
    ...mildFaults,
    "process.powerLoss": [0, 0.8],
    "process.downMax": [200 * millisecond, 3 * second],
    "log.keepBytes": { oneIn: 2, low: 16 * kibibyte, high: 64 * kibibyte },
  },
  disturbances: {
    crashNode: { first: 1 * second, min: 2 * second, max: 8 * second },
    powerLoss: { min: 15 * second, max: 60 * second },
    gracefulRestart: { min: 4 * second, max: 16 * second },
    pause: { min: 6 * second, max: 25 * second },
    partition: { min: 5 * second, max: 16 * second, last: { min: 500 * millisecond, max: 4 * second } },
  },
});

export const growAndMoveLog: Scenario = {
  ...growAndMove,
  name: "grow-and-move-log",
  summary: "a log grows, moves and is replaced",
  createService: relocatedLog,
};

export const brokerRelocation: Scenario = {
  ...growAndMove,
  name: "broker-relocation",
  summary: "a broker group grows, moves and is replaced",
  roles: { broker: 1, spare: 5, names: 1 },
  rolesMin: { broker: 1, spare: 2 },
  // A follower registers under the number in its id.
  machineNames: { spare: ["broker1", "broker2", "broker3", "broker4", "broker5"] },
  createService: relocatedBrokers,
  faults: {
    ...growAndMove.faults,
    "load.clients": 1,
    "log.keepBytes": { oneIn: 2, low: 64 * kibibyte, high: 512 * kibibyte },
    "log.checkpointBytes": { oneIn: 2, low: 32 * kibibyte, high: 256 * kibibyte },
  },
};
