import { millisecond } from "../../../../core/base/units.ts";
import type { FaultControls } from "../../../faults/fault-controls.ts";
import { drawsOf, type Every, nodeNamed } from "../../../faults/helpers.ts";

/** At this slowdown, a disk completes almost nothing while it hangs. */
const slowerMin = 100;
const slowerMax = 200;
const hangsMin = 300 * millisecond;
const hangsMax = 2_000 * millisecond;

/**
 * Hangs the leader's disk just as clients append more than its write queue may hold. The followers commit
 * without it, and its unwritten entries accumulate in memory.
 */
export function hungDisk(world: FaultControls, every: Every): void {
  const name = "hung-disk";
  world.repeat(name, every, (n) => {
    const draw = drawsOf(world, name, n);
    const value = world.decide({ kind: name, key: `${name}#${n}` }, () =>
      world.leader({ stream: name, key: n }),
    );
    const leader = nodeNamed(world, value);
    if (leader === undefined) return;
    world.slowDisk(leader, draw("factor", slowerMin, slowerMax));
    world.burst("appends");
    world.after(draw("for", hangsMin, hangsMax), () => world.slowDisk(leader, 1));
  });
}
