import { second } from "../../core/base/units.ts";
import type { FaultControls } from "./fault-controls.ts";
import type { Every } from "./names.ts";
import { within } from "./names.ts";

const lullMin = 1 * second;
const lullMax = 8 * second;

/**
 * Pauses all clients for a while. An idle group must keep its leader, and must detect missing entries without
 * new appends.
 */
export function lull(world: FaultControls, every: Every): void {
  const name = "lull";
  world.repeat(name, every, (n) => {
    if (world.decide({ kind: name, key: `${name}#${n}` }, () => "all") === undefined) return;
    const lasts = within(world, { stream: `${name}.for`, key: n }, { low: lullMin, high: lullMax });
    world.hush(lasts);
  });
}
