import type { GroupId } from "#core/base/brand";
import { FaultBudget } from "#sim/engine/fault-budget";
import type { CreateNode } from "#sim/engine/scenario";
import { drawSettings, type FaultRanges } from "#sim/faults/settings";
import { Cluster } from "#sim/models/log/cluster";
import { SeededRandom } from "#sim/world/random";
import { World } from "#sim/world/world";

/** A world with the settings that the seed picks from `faults`. */
export function seededWorld(seed: number, faults: FaultRanges = {}): World {
  return new World({ seed, settings: drawSettings(faults, new SeededRandom(seed), {}) });
}

/** The nodes of one group, not yet started, with no limit on their faults. */
export function clusterOf(world: World, group: GroupId, nodes: number, createNode: CreateNode): Cluster {
  const budget = new FaultBudget("unrestricted", nodes, () => true);
  return new Cluster(world, { budget, nodes, groups: [group], createNode });
}
