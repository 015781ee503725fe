import { millisecond } from "../../../../core/base/units.ts";
import type { FaultControls } from "../../../faults/fault-controls.ts";
import { dueOf, type Every, within } from "../../../faults/helpers.ts";

/**
 * Longer than the transfer timeout, so that the leader has resumed appending when the request to campaign
 * arrives.
 */
const lateMin = 1_100 * millisecond;
const lateMax = 2_500 * millisecond;

/**
 * Delays a leader's request to campaign until the leader has aborted the transfer and appended more. The
 * transferee is then out of date, and only the voters' log comparison keeps it from being elected.
 */
export function lateTransfer(world: FaultControls, every: Every): void {
  const name = "late-transfer";
  const takeDue = dueOf(world, name, every);
  world.watch(["transfer"], (event) => {
    if (event.kind !== "transfer" || event.change !== "begun") return;
    const n = takeDue();
    if (n === undefined) return;
    if (world.decide({ kind: name, key: `${name}#${n}` }, () => event.to) === undefined) return;
    const late = within(world, { stream: `${name}.for`, key: n }, { low: lateMin, high: lateMax });
    world.clog(event.node, event.to, world.now() + late);
  });
}
