import { millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { noWorkload } from "#sim/engine/scenario";
import { rivals } from "#sim/models/system/restore/rivals";

/**
 * Former members keep running, or return with their directories, beside a restored node. That node stays up and
 * reachable: otherwise they could not tell it from a member that is down, and would have to serve.
 */
export const restoreRivals: Scenario = {
  name: "restore-rivals",
  summary: "former members return beside a restored node",
  nodes: [],
  roles: { member: [3, 3, 5] },
  createService: rivals,
  duration: 10 * second,
  budget: "recoverable",
  workload: noWorkload,
  faults: {
    "network.latencyMax": [500, 5 * millisecond],
    "disk.slow": [0, 0.02],
    "disk.survive": [0, 1],
    "process.powerLoss": [0, 0.6],
    "process.downMax": [100 * millisecond, 2 * second],
  },
  disturbances: { crashNode: { first: 1 * second, min: 300 * millisecond, max: 3 * second } },
  restrictFault: (_, controls) =>
    Object.create(controls, { machines: { value: controls.machines.slice(1) } }),
};
