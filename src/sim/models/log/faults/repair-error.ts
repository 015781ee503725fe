import type { FaultControls } from "../../../faults/fault-controls.ts";
import { dueOf, type Every, nodeNamed } from "../../../faults/helpers.ts";

/** Fails a sync just after corruption was repaired: while the rest is being repaired, or soon after. */
export function repairError(world: FaultControls, every: Every): void {
  const name = "mending-error";
  const takeDue = dueOf(world, name, every);
  world.watch(["damage"], (event) => {
    if (event.kind !== "damage" || event.change !== "mended") return;
    const n = takeDue();
    if (n === undefined) return;
    const value = world.decide({ kind: name, key: `${name}#${n}` }, () => event.node);
    const node = nodeNamed(world, value);
    if (node !== undefined) world.failDisk(node, "sync");
  });
}
