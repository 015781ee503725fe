import { crashAt } from "./crash-at.ts";
import type { FaultControls } from "./fault-controls.ts";
import { dueOf, type Every } from "./helpers.ts";

/**
 * A truncation deletes two or three segments, and each takes three turns: close, remove, sync the directory.
 */
const removingTurnsMax = 6;
/** Excludes the segment that is being preallocated, which is deleted at every start. */
const segmentName = /\/segment-\d+$/;

/**
 * A truncation across several segments deletes them one by one. Crashes the process before it has deleted the
 * last.
 */
export function removalCrash(world: FaultControls, every: Every): void {
  const name = "removal-crash";
  const takeDue = dueOf(world, name, every);
  world.watchRemovals((node, path) => {
    if (!segmentName.test(path)) return;
    const n = takeDue();
    if (n === undefined) return;
    const how = world.draw(`${name}.how`, n) % 2 === 0 ? "kill" : "power";
    crashAt(world, { node, name, n, how, high: removingTurnsMax });
  });
}
