import { millisecond } from "../../../../core/base/units.ts";
import type { FaultControls } from "../../../faults/fault-controls.ts";
import { dueOf, type Every, within } from "../../../faults/helpers.ts";

/** Long enough for a rival to campaign in the same term and to win it. */
const heldMin = 300 * millisecond;
const heldMax = 1_200 * millisecond;

/**
 * Delays a candidate's vote requests, so that a rival campaigns in the same term and wins. The candidate then
 * follows a leader of its own term, whose log may lack entries that it has, and receives votes that it
 * requested long ago.
 */
export function delayVoteRequests(world: FaultControls, every: Every): void {
  const name = "outrun";
  const takeDue = dueOf(world, name, every);
  world.watch(["role"], (event) => {
    if (event.kind !== "role" || event.role !== "candidate") return;
    const n = takeDue();
    if (n === undefined) return;
    if (world.decide({ kind: name, key: `${name}#${n}` }, () => event.node) === undefined) return;
    const held = within(world, { stream: `${name}.for`, key: n }, { low: heldMin, high: heldMax });
    for (const other of world.nodes)
      if (other !== event.node) world.clog(event.node, other, world.now() + held);
  });
}
