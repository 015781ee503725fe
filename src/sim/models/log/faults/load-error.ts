import type { FaultControls } from "../../../faults/fault-controls.ts";
import { dueOf, type Every, nodeNamed } from "../../../faults/helpers.ts";

/**
 * Fails the leader's next read just as a follower rejoins, so the first attempt to load the missed entries
 * fails.
 */
export function loadError(world: FaultControls, every: Every): void {
  const name = "load-error";
  const takeDue = dueOf(world, name, every);
  world.watch(["recovered"], (event) => {
    if (event.kind !== "recovered") return;
    const leader = world.leaderOf(event.group);
    if (leader === undefined || leader === event.node) return;
    const n = takeDue();
    if (n === undefined) return;
    const value = world.decide({ kind: name, key: `${name}#${n}` }, () => leader);
    const node = nodeNamed(world, value);
    if (node !== undefined) world.failDisk(node, "read");
  });
}
