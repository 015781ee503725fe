import { second } from "../../../core/base/units.ts";
import type { FaultControls } from "../fault-controls.ts";
import { type Every, within } from "../helpers.ts";

const idleMin = 1 * second;
const idleMax = 8 * second;

/**
 * Pauses all clients for a while. An idle group must keep its leader, and must detect missing entries without
 * new appends.
 */
export function idleClients(world: FaultControls, every: Every): void {
  const name = "lull";
  world.repeat(name, every, (n) => {
    if (world.decide({ kind: name, key: `${name}#${n}` }, () => "all") === undefined) return;
    const lasts = within(world, { stream: `${name}.for`, key: n }, { low: idleMin, high: idleMax });
    world.pauseClients(lasts);
  });
}
