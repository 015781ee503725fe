import { millisecond, second } from "../../core/base/units.ts";
import type { FaultControls } from "./fault-controls.ts";
import { drawsOf, dueOf, type Every, runningLeader } from "./helpers.ts";

/** Crashes the leader while a follower fetches its snapshot. The follower must begin again, with another node. */
export function interruptDownload(world: FaultControls, every: Every): void {
  const name = "interrupt-download";
  const takeDue = dueOf(world, name, every);
  world.watchNewFiles((node, path) => {
    const n = path.endsWith("/snapshot.part") ? takeDue() : undefined;
    const leader = n === undefined ? undefined : runningLeader(world, name, n);
    if (n === undefined || leader === undefined || leader === node) return;
    const draw = drawsOf(world, name, n);
    world.crash(leader, {
      how: "kill",
      afterTurns: draw("turns", 1, 12),
      downFor: draw("down", 100 * millisecond, second),
    });
  });
}
