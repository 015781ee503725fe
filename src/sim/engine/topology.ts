import type { SeededRandom } from "../world/random.ts";
import type { MachineCounts, NodeCount, Scenario } from "./scenario.ts";

/** The number of groups of a run. */
export function drawGroups({ nodes, groups = 1 }: Scenario, random: SeededRandom): number {
  if (nodes.length === 0) return 0;
  if (typeof groups === "number") return groups;
  return groups[random.draw("topology", 1) % groups.length] ?? 1;
}

/**
 * Three nodes show most of the behaviour of larger clusters, and faster, so that size is picked most often.
 */
const weights: { readonly [nodes in NodeCount]: number } = { 1: 1, 2: 2, 3: 6, 5: 3, 7: 1 };

/** The size of the log's group: one of those that the scenario declares, 0 when it declares none. */
export function drawNodes({ nodes }: Scenario, random: SeededRandom): NodeCount | 0 {
  if (nodes.length === 0) return 0;
  const urn = nodes.flatMap((count) => new Array<NodeCount>(weights[count]).fill(count));
  return urn[random.draw("topology", 0) % urn.length] ?? 3;
}

/**
 * The number of machines of each of the service's kinds, in the scenario's order. @param requested overrides
 * the random choice.
 */
export function drawRoles(
  { roles = {} }: Scenario,
  random: SeededRandom,
  requested: MachineCounts = {},
): readonly (readonly [string, number])[] {
  return Object.entries(roles).map(([kind, counts], i) => {
    const count = requested[kind];
    if (count !== undefined) return [kind, count];
    if (typeof counts === "number") return [kind, counts];
    return [kind, counts[random.draw("topology(roles)", i) % counts.length] ?? 0];
  });
}
