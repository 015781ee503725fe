import { millisecond } from "../../../../core/base/units.ts";
import type { FaultControls } from "../../../faults/fault-controls.ts";
import { drawsOf, dueOf, type Every, nodeNamed } from "../../../faults/helpers.ts";

/**
 * The next segment is preallocated as soon as one comes into use, so the current one is almost empty at that
 * point.
 */
const nextSegment = /\/segment-\d+\.new$/;
const freeBytesMax = 8 * 1_024;
const burstMin = 20 * millisecond;
const burstMax = 200 * millisecond;
const fullMin = 500 * millisecond;
const fullMax = 3_000 * millisecond;

/**
 * Fills the leader's disk just after a segment roll, then sends large appends. Small appends still fit, so
 * the disk does not count as full, but the large ones would use the space reserved for elections.
 */
export function nearlyFull(world: FaultControls, every: Every): void {
  const name = "nearly-full";
  const takeDue = dueOf(world, name, every);
  world.watchNewFiles((node, path) => {
    if (!nextSegment.test(path) || !world.groups.some((group) => world.leaderOf(group) === node)) return;
    const n = takeDue();
    if (n === undefined) return;
    const leader = nodeNamed(
      world,
      world.decide({ kind: name, key: `${name}#${n}` }, () => node),
    );
    if (leader === undefined || world.isFull(leader)) return;
    const draw = drawsOf(world, name, n);
    world.fillDisk(leader, draw("room", 0, freeBytesMax));
    world.after(draw("burst", burstMin, burstMax), () => world.burst("appends"));
    world.after(draw("for", fullMin, fullMax), () => world.fillDisk(leader, Number.POSITIVE_INFINITY));
  });
}
