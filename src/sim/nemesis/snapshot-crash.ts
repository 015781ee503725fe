import type { NodeId } from "../../core/base/brand.ts";
import { crashAt } from "./crash-at.ts";
import type { FaultControls } from "./fault-controls.ts";
import { dueOf, type Every } from "./helpers.ts";

/**
 * Covers writing, syncing and renaming a small snapshot. Deleting the segments before it takes about as many
 * turns again.
 */
const turnsMax = 24;
/** A log is replaced within about this many turns after the snapshot is renamed. */
const switchTurnsMax = 12;

/**
 * Crashes a process while it writes a snapshot, fetches one from a peer, or deletes the data that the
 * snapshot covers. A fetch takes a long time, and a log that does not match the fetched snapshot is replaced
 * after the rename.
 */
export function snapshotCrash(world: FaultControls, every: Every): void {
  const name = "snapshot-crash";
  const takeDue = dueOf(world, name, every);
  /** By fetching node: the crashes that wait for the snapshot to be renamed. */
  const awaitingRename = new Map<NodeId, number>();
  const inject = (node: NodeId, n: number, high = turnsMax): void => {
    const how = world.draw(`${name}.how`, n) % 2 === 0 ? "kill" : "power";
    crashAt(world, { node, name, n, how, high });
  };
  world.watchNewFiles((node, path) => {
    if (!path.includes("/snapshot")) return;
    const n = takeDue();
    if (n === undefined) return;
    const isFetched = path.endsWith(".part");
    if (isFetched && world.draw(`${name}.when`, n) % 4 !== 0) awaitingRename.set(node, n);
    else inject(node, n);
  });
  world.watchRenames((node, path) => {
    const n = awaitingRename.get(node);
    if (n === undefined || !path.includes("/snapshot")) return;
    awaitingRename.delete(node);
    inject(node, n, switchTurnsMax);
  });
}
