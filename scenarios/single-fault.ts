import { millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { noWorkload } from "#sim/engine/scenario";
import { withSingleFaults } from "#sim/models/system/availability/single-faults";

/** Every role has a spare, so no client may see an error, or wait longer than the fault explains. */
export const singleFault: Scenario = {
  name: "single-fault",
  summary: "clients ride through the failure of any one server",
  nodes: [],
  roles: { log: 3, metadata: 3, bookie: 4 },
  createService: withSingleFaults,
  duration: 40 * second,
  // A recoverable run adds faults around its last appends.
  budget: "unrestricted",
  workload: noWorkload,
  faults: {
    "network.latencyMax": [2 * millisecond, 6 * millisecond],
    "disk.syncMax": [5 * millisecond, 20 * millisecond],
  },
};
