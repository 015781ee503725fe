import { millisecond } from "../../../../core/base/units.ts";
import type { FaultControls } from "../../../faults/fault-controls.ts";
import { dueOf, type Every, within } from "../../../faults/helpers.ts";

/** The delay of a leader's first entries: long enough for heartbeat responses and a reply to a client. */
const firstMin = 100 * millisecond;
const firstMax = 800 * millisecond;

/**
 * Delays a new leader's entries to all followers, whose logs it knows nothing about yet. Its heartbeats still
 * arrive.
 */
export function firstEntriesLag(world: FaultControls, every: Every): void {
  const name = "first-lag";
  const takeDue = dueOf(world, name, every);
  world.watch(["role"], (event) => {
    if (event.kind !== "role" || event.role !== "leader") return;
    const n = takeDue();
    if (n === undefined) return;
    if (world.decide({ kind: name, key: `${name}#${n}` }, () => event.node) === undefined) return;
    const lag = within(world, { stream: `${name}.for`, key: n }, { low: firstMin, high: firstMax });
    const others = world.nodes.filter((node) => node !== event.node);
    for (const other of others) world.clog(event.node, other, world.now() + lag, "bulk");
  });
}
