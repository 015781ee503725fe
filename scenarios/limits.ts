import { second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { noWorkload } from "#sim/engine/scenario";
import { logAtItsLimits } from "#sim/models/log/limits/limits-service";

/** Entries of zero bytes to 4 MiB and misbehaving clients, with enough restarts to read each from disk. */
export const limits: Scenario = {
  name: "limits",
  summary: "the smallest and largest entries, and misbehaving clients",
  nodes: [],
  roles: { node: 3 },
  createService: logAtItsLimits,
  duration: 60 * second,
  budget: "recoverable",
  workload: noWorkload,
  faults: { "disk.survive": [0, 1], "process.powerLoss": [0, 1] },
  disturbances: { crashNode: { first: 10 * second, min: 6 * second, max: 16 * second } },
};
