import { second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { noWorkload } from "#sim/engine/scenario";
import { onSlowHardware } from "#sim/models/system/availability/slow-hardware";

/** Consecutive seeds have syncs of 2 s, round trips of 300 ms, starved CPUs, a host that freezes, and syncs of 400 ms. */
export const slowHardware: Scenario = {
  name: "slow-hardware",
  summary: "a group keeps a leader with slow disks, links or CPUs",
  nodes: [],
  roles: { log: [3, 3, 5], metadata: 3 },
  createService: onSlowHardware,
  duration: 60 * second,
  // A recoverable run adds faults around its last appends.
  budget: "unrestricted",
  workload: noWorkload,
  faults: {},
};
