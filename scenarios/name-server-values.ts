import { millisecond, second } from "#core/base/units";
import { noWorkload, type Scenario } from "#sim/engine/scenario";
import { storedValues } from "#sim/models/broker/name-server-values";

/** A name server keeps what it has acknowledged, and never applies a change that it has refused. */
export const nameServerValues: Scenario = {
  name: "name-server-values",
  summary: "a name server keeps its key-value pairs through crashes",
  nodes: [],
  roles: { names: 1 },
  createService: storedValues,
  workload: noWorkload,
  duration: 20 * second,
  budget: "recoverable",
  faults: {
    "disk.syncMax": [1 * millisecond, 100 * millisecond],
    "disk.survive": [0, 1],
    "disk.readError": [0, 0.02],
    "disk.writeError": [0, 0.02],
    "disk.syncError": [0, 0.05],
    "process.powerLoss": [0, 1],
    "process.downMax": [100 * millisecond, 500 * millisecond],
  },
  disturbances: {
    crashNode: { first: 1 * second, min: 500 * millisecond, max: 2 * second },
    fullDisk: {
      first: 2 * second,
      min: 3 * second,
      max: 8 * second,
      last: { min: 500 * millisecond, max: 2 * second },
    },
  },
};
