import { millisecond } from "../../../../core/base/units.ts";
import type { FaultControls } from "../../../faults/fault-controls.ts";
import { dueOf, type Every, nodeNamed, within } from "../../../faults/helpers.ts";

/** By then the node has sent its first request for copies. */
const requestedWithin = 30 * millisecond;
/** About as long as a node takes to restart and reconnect. */
const stallSpan = { low: 40 * millisecond, high: 120 * millisecond };

/**
 * Restarts a node that has just requested copies of its corrupt records, while the disks of its peers stall. Their
 * responses then reach the next process, at times before it has made a request itself.
 */
export function crashDuringFetch(world: FaultControls, every: Every): void {
  const name = "crash-during-fetch";
  const takeDue = dueOf(world, name, every);
  world.watch(["damage"], (event) => {
    if (event.kind !== "damage" || event.change !== "found") return;
    const n = takeDue();
    if (n === undefined) return;
    const node = nodeNamed(
      world,
      world.decide({ kind: name, key: `${name}#${n}` }, () => event.node),
    );
    if (node === undefined) return;
    const span = within(world, { stream: `${name}.stall`, key: n }, stallSpan);
    world.after(0, () => {
      for (const peer of world.nodes) if (peer !== node) world.stallDisk(peer, span);
    });
    world.after(requestedWithin, () => {
      if (world.isUp(node)) world.crash(node, { how: "kill", downFor: 0 });
    });
  });
}
