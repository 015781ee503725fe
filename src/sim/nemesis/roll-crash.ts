import type { NodeId } from "../../core/base/brand.ts";
import { crashAt } from "./crash-at.ts";
import type { FaultControls } from "./fault-controls.ts";
import { dueOf, type Every } from "./helpers.ts";

/**
 * Creating a segment and syncing its first zeros takes about this many turns. The rest is written as the log
 * fills.
 */
const creatingTurnsMax = 12;
/** Renaming the segment and syncing the directory takes about this many turns. */
const renamingTurnsMax = 6;
/**
 * The next segment is created when the log rolls into this one. Until that directory sync, this one's name
 * may not be durable.
 */
const rollTurnsMax = 8;

/**
 * Kills a process while it preallocates or renames a segment. When the log rolls into that segment after the
 * restart, the machine loses power. The segment's directory entry is lost unless recovery synced it.
 */
export function rollCrash(world: FaultControls, every: Every): void {
  const name = "roll-crash";
  /** Keyed by log: a node has one log for each group. */
  const interrupted = new Map<string, number>();
  const takeDue = dueOf(world, name, every);
  const prepare = (node: NodeId, path: string, high: number): void => {
    const n = takeDue();
    if (n === undefined) return;
    const prepared = crashAt(world, { node, name, n, how: "kill", high, prepares: true });
    if (prepared) interrupted.set(logOf(node, path), n);
  };
  world.watchNewFiles((node, path) => {
    if (!path.includes("/segment-")) return;
    const log = logOf(node, path);
    const rolls = interrupted.get(log);
    interrupted.delete(log);
    if (rolls === undefined) prepare(node, path, creatingTurnsMax);
    else crashAt(world, { node, name: `${name}.roll`, n: rolls, how: "power", high: rollTurnsMax });
  });
  world.watchRenames((node, path) => {
    if (path.includes("/segment-")) prepare(node, path, renamingTurnsMax);
  });
}

function logOf(node: NodeId, path: string): string {
  return `${node} ${path.slice(0, path.lastIndexOf("/"))}`;
}
