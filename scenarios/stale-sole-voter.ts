import { millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { noWorkload } from "#sim/engine/scenario";
import { staleSoleVoter as createService } from "#sim/models/system/restore/stale-sole-voter";

/** Only the operator stops machines: a member that no peer can reach cannot know that its group exists. */
export const staleSoleVoter: Scenario = {
  name: "stale-sole-voter",
  summary: "a member that lists only itself loses its disk",
  nodes: [],
  roles: { member: [3] },
  createService,
  duration: 15 * second,
  budget: "recoverable",
  workload: noWorkload,
  faults: { "network.latencyMax": [500, 5 * millisecond], "disk.slow": [0, 0.02] },
  disturbances: {},
};
