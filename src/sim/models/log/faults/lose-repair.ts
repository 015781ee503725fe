import type { GroupId, NodeId } from "../../../../core/base/brand.ts";
import type { FaultControls } from "../../../faults/fault-controls.ts";
import type { Every } from "../../../faults/helpers.ts";
import { loseUnsyncedWrite } from "./unsynced.ts";

/**
 * Loses an unsynced repair. A process overwrites a corrupt record with a good copy, and then its sync fails
 * or it is killed. The next process starts immediately and reads the copy from the page cache. Soon after it
 * has recovered, the power fails, and everything that it did not rewrite is corrupt again.
 */
export function loseRepair(world: FaultControls, every: Every): void {
  const name = "lost-mending";
  let wanted: number | undefined;
  const repairing = watchCorrupt(world);
  const inject = loseUnsyncedWrite(world, name);
  world.repeat(name, every, (n) => {
    wanted = n;
  });
  world.watchOverwrites((at, path) => {
    const [group = "", file = ""] = path.split("/");
    if (wanted === undefined || !file.startsWith("segment-") || !repairing.has(`${at} ${group}`)) return;
    const n = wanted;
    wanted = undefined;
    inject(n, at, path);
  });
}

/**
 * Tracks the logs that are known to be corrupt, keyed by `node group`. An overwrite in such a log is a repair
 * or a truncation.
 */
function watchCorrupt(world: FaultControls): ReadonlySet<string> {
  const corrupt = new Set<string>();
  const keyOf = (at: { readonly node: NodeId; readonly group: GroupId }): string => `${at.node} ${at.group}`;
  world.watch(["damage", "standing", "recovered"], (event) => {
    if (event.kind === "damage" && event.change === "found") corrupt.add(keyOf(event));
    else if (event.kind === "recovered") corrupt.delete(keyOf(event));
    else if (event.kind === "standing" && event.standing !== "damaged") corrupt.delete(keyOf(event));
  });
  return corrupt;
}
