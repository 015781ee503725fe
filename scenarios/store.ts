import { millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { noWorkload } from "#sim/engine/scenario";
import { storeAgainstModel } from "#sim/models/log/store/store-service";

/** The log's storage by itself: appends, truncations, trims, snapshots and repairs, through constant crashes. */
export const store: Scenario = {
  name: "store",
  summary: "one log's storage crashes, and is compared with a model",
  nodes: [],
  roles: { store: 1 },
  createService: storeAgainstModel,
  duration: 40 * second,
  budget: "recoverable",
  workload: noWorkload,
  faults: {
    "disk.slow": [0, 0.02],
    "disk.survive": [0, 1],
    "process.powerLoss": [0, 1],
    "process.downMin": 1 * millisecond,
    "process.downMax": 20 * millisecond,
  },
  disturbances: {
    crashNode: { min: 50 * millisecond, max: 1 * second },
    interleave: { about: 500 * millisecond },
    secondFault: { about: 4 * second },
  },
};
