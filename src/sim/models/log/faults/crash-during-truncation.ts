import type { NodeId } from "../../../../core/base/brand.ts";
import { millisecond } from "../../../../core/base/units.ts";
import type { FaultControls } from "../../../faults/fault-controls.ts";
import { type Every, isolate, runningLeader, within } from "../../../faults/helpers.ts";

/** Long enough for several unreplicated batches and for a new election. */
const isolatedMin = 600 * millisecond;
const isolatedMax = 1_500 * millisecond;
/** The old leader's disk is slow during the truncation, so that the crash can interrupt any step of it. */
const slownessMax = 20;
/** A truncation takes two syncs and one or two writes. */
const truncationMax = 30 * millisecond;
const downMax = 200 * millisecond;

/**
 * Isolates the leader from the other nodes but not from its clients, so it appends entries that cannot
 * commit. When it rejoins and truncates them, its machine loses power in the middle of the truncation.
 */
export function crashDuringTruncation(world: FaultControls, every: Every): void {
  const name = "cut-tail";
  const waiting = new Map<NodeId, number>();
  world.repeat(name, every, (n) => {
    const leader = runningLeader(world, name, n, true);
    if (leader === undefined) return;
    const heal = isolate(world, leader);
    waiting.set(leader, n);
    const alone = within(world, { stream: `${name}.for`, key: n }, { low: isolatedMin, high: isolatedMax });
    world.after(alone, heal);
  });
  world.watch(["truncate"], (event) => {
    if (event.kind !== "truncate") return;
    const { node } = event;
    const n = waiting.get(node);
    if (n === undefined) return;
    waiting.delete(node);
    const draw = (what: string, high: number): number =>
      within(world, { stream: `${name}.${what}`, key: n }, { low: 0, high });
    world.slowDisk(node, 1 + draw("slow", slownessMax - 1));
    world.after(draw("crash", truncationMax), () => {
      world.struck();
      world.crash(node, { how: "power", downFor: draw("down", downMax) });
      world.slowDisk(node, 1);
    });
  });
}
