import { millisecond } from "../../../../core/base/units.ts";
import type { FaultControls } from "../../../faults/fault-controls.ts";
import { dueOf, type Every, within } from "../../../faults/helpers.ts";

/** Ranges from the length of one campaign to longer than the transfer timeout. */
const muteMin = 200 * millisecond;
const muteMax = 3_000 * millisecond;

/**
 * The transferee campaigns, but its messages are delayed for a while: both to the voters and to the leader
 * that waits for it.
 */
export function isolateTransferee(world: FaultControls, every: Every): void {
  const name = "mute-heir";
  const takeDue = dueOf(world, name, every);
  world.watch(["transfer"], (event) => {
    if (event.kind !== "transfer" || event.change !== "sent") return;
    const n = takeDue();
    if (n === undefined) return;
    if (world.decide({ kind: name, key: `${name}#${n}` }, () => event.to) === undefined) return;
    const lasts = within(world, { stream: `${name}.for`, key: n }, { low: muteMin, high: muteMax });
    for (const other of world.nodes)
      if (other !== event.to) world.clog(event.to, other, world.now() + lasts, "control");
  });
}
