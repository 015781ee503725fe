import { millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { noWorkload } from "#sim/engine/scenario";
import { acceptedLosses } from "#sim/models/system/restore/accepted-losses";

/** A loss is accepted once it is real, and never while a copy may survive. */
export const acceptLoss: Scenario = {
  name: "accept-loss",
  summary: "an operator accepts the loss of corrupt entries",
  nodes: [],
  roles: { member: 3 },
  createService: acceptedLosses,
  duration: 10 * second,
  budget: "recoverable",
  workload: noWorkload,
  faults: {
    "network.latencyMax": [500, 5 * millisecond],
    "process.downMax": [100 * millisecond, 2 * second],
  },
  disturbances: { crashNode: { first: 3 * second, min: 1 * second, max: 4 * second } },
};
