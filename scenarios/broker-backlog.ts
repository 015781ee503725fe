import { kibibyte, millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { interfereWithSteps } from "#sim/faults/machine/interleave";
import { brokersWithBacklog } from "#sim/models/broker/brokers";
import { brokerScenario } from "./support/service-scenario.ts";

/** The waiting messages alone exceed the size limit, so their copies expire as soon as they are written. */
export const brokerBacklog: Scenario = brokerScenario({
  name: "broker-backlog",
  summary: "delayed messages exceed what retention keeps",
  createService: brokersWithBacklog,
  faults: {
    "log.keepBytes": [64 * kibibyte, 128 * kibibyte],
    "process.pageSizeMax": { oneIn: 2, low: 4, high: 32 },
  },
  disturbances: {
    brokerReadError: { oneIn: 150 },
    brokerReset: { oneIn: 40 },
    brokerClockError: { oneIn: 1 },
    crashLeader: { first: 4 * second, about: 8 * second },
  },
  // A follower writes its index slowly but its log quickly, so retention overtakes a flush.
  nemesis: (world) =>
    interfereWithSteps(
      world,
      { min: 20 * millisecond, max: 100 * millisecond },
      {
        kind: "slow-index",
        sitesOf:
          () =>
          ({ name }) =>
            /^write \S*index\//.test(name),
        ignores: ({ process }) => process === world.leader(),
        interferences: ["delay"],
      },
    ),
});
