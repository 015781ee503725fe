import type { NodeId } from "../../../../core/base/brand.ts";
import { millisecond } from "../../../../core/base/units.ts";
import type { FaultControls } from "../../../faults/fault-controls.ts";
import { nodeNamed, within } from "../../../faults/helpers.ts";

/** A write and its sync take only a few turns. */
const turnsMax = 6;
const downMax = 20 * millisecond;
/** How long the next process runs, and acknowledges what it recovered, before the power fails. */
const aliveMin = 10 * millisecond;
const aliveMax = 500 * millisecond;
/** Measured from the power loss, and includes the time to start. */
const againMin = 200 * millisecond;
const againMax = 1_500 * millisecond;

/**
 * Loses a write that is in progress. The process exits before the write is synced, because it is killed or
 * the sync fails. The next process starts immediately, reads the data from the page cache and builds on it.
 * Soon after that, the power fails, and the process that starts then is killed too.
 * @returns a function that injects occurrence `n`.
 */
export function loseUnsyncedWrite(
  world: FaultControls,
  name: string,
): (n: number, at: NodeId, path: string) => void {
  /** Nodes whose sync is set to fail, and nodes that were restarted with an unsynced write. */
  const failing = new Map<NodeId, number>();
  const unsynced = new Map<NodeId, number>();
  const range = (stream: string, n: number, low: number, high: number): number =>
    within(world, { stream: `${name}.${stream}`, key: n }, { low, high });
  const kill = (node: NodeId, n: number, afterTurns: number): void => {
    unsynced.set(node, n);
    world.crash(node, { how: "kill", afterTurns, downFor: range("down", n, 0, downMax) });
  };
  world.watch(["standing", "recovered"], (event) => {
    if (event.kind === "standing") {
      const n = failing.get(event.node);
      if (n === undefined || event.standing !== "failed") return;
      failing.delete(event.node);
      kill(event.node, n, 1);
    } else if (event.kind === "recovered") {
      const { node } = event;
      const n = unsynced.get(node);
      failing.delete(node);
      unsynced.delete(node);
      if (n === undefined) return;
      const downFor = range("dark", n, 0, downMax);
      const alive = range("alive", n, aliveMin, aliveMax);
      world.after(alive, () => world.crash(node, { how: "power", downFor }));
      const again = alive + range("again", n, againMin, againMax);
      world.after(again, () => world.crash(node, { how: "kill", downFor: range("down", n, 0, downMax) }));
    }
  });
  return (n, at, path) => {
    const value = world.decide({ kind: name, key: `${name}#${n}` }, () =>
      range("how", n, 0, 2) === 0 ? `${at} ${range("turns", n, 1, turnsMax)}` : `${at} fail`,
    );
    const [who, how] = value?.split(" ") ?? [];
    const node = nodeNamed(world, who);
    if (node === undefined) return;
    if (how !== "fail") return kill(node, n, Math.max(1, Number(how) | 0));
    failing.set(node, n);
    world.failSyncOf(node, path);
  };
}
