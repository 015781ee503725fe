import { millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { noWorkload } from "#sim/engine/scenario";
import { withUnequalMembers } from "#sim/models/system/availability/unequal-members";

/** Session leases must not depend on election timeouts, and one slow disk must neither lead nor prevent an election. */
export const unequalMembers: Scenario = {
  name: "unequal-members",
  summary: "one metadata server has long timeouts, or a slow disk",
  nodes: [],
  roles: { metadata: 3 },
  createService: withUnequalMembers,
  duration: 50 * second,
  // A recoverable run adds faults around its last appends.
  budget: "unrestricted",
  workload: noWorkload,
  faults: { "disk.syncMin": 700, "disk.syncMax": 1 * millisecond },
};
