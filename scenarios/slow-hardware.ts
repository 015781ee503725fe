import { second } from "#core/base/units";
import { onSlowHardware } from "#sim/availability/slow-hardware";
import type { Scenario } from "#sim/scenario";
import { noWorkload } from "#sim/workload/loads";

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
