import type { GroupId, NodeId } from "../../../../core/base/brand.ts";
import { millisecond } from "../../../../core/base/units.ts";
import type { FaultControls } from "../../../faults/fault-controls.ts";
import { drawsOf, type Every, isolate, runningLeader } from "../../../faults/helpers.ts";
import { loseUnsyncedWrite } from "./unsynced.ts";

/**
 * While its disk is slow, the leader accumulates one large batch. It has sent part of that batch when it is
 * isolated.
 */
const slownessMin = 10;
const slownessMax = 60;
const gathersMin = 5 * millisecond;
const gathersMax = 150 * millisecond;
const isolatedMin = 400 * millisecond;
const isolatedMax = 1_200 * millisecond;

/**
 * Loses an unsynced truncation in the middle of a batch. The batch header in the page cache differs from the
 * one on disk, and the disk still holds truncated records where reads return zeros. The next process appends
 * to what it reads, and then the power fails, so everything that it did not rewrite reverts to its state
 * before the truncation. The effect may appear only when the log is opened once more.
 */
export function loseTruncation(world: FaultControls, every: Every): void {
  const name = "lost-cut";
  let wanted: number | undefined;
  let truncating: { readonly node: NodeId; readonly group: GroupId } | undefined;
  const inject = loseUnsyncedWrite(world, name);
  world.repeat(name, every, (n) => {
    wanted = n;
    if (world.nodes.length > 2) leaveHalfSent(world, "lost-cut-leader", n);
  });
  world.watch(["truncate"], (event) => {
    if (event.kind === "truncate" && wanted !== undefined)
      truncating = { node: event.node, group: event.group };
  });
  world.watchOverwrites((at, path) => {
    if (wanted === undefined || at !== truncating?.node || !path.startsWith(`${truncating.group}/segment-`))
      return;
    const n = wanted;
    wanted = undefined;
    truncating = undefined;
    inject(n, at, path);
  });
}

/** Isolates the leader in the middle of a batch, and reconnects it once another node leads. */
function leaveHalfSent(world: FaultControls, name: string, n: number): void {
  const leader = runningLeader(world, name, n, true);
  if (leader === undefined) return;
  const draw = drawsOf(world, name, n);
  world.slowDisk(leader, draw("slow", slownessMin, slownessMax));
  const half = draw("first", gathersMin, gathersMax);
  world.after(half, () => {
    const heal = isolate(world, leader);
    world.after(draw("alone", isolatedMin, isolatedMax), heal);
  });
  world.after(half + draw("second", gathersMin, gathersMax), () => world.slowDisk(leader, 1));
}
