import type { NodeId } from "../../../core/base/brand.ts";
import { millisecond, second } from "../../../core/base/units.ts";
import type { FaultControls } from "../fault-controls.ts";
import { drawsOf, dueOf, type Every, isolate, nodeNamed } from "../helpers.ts";

const name = "second-fault";
const faults = ["kill", "power", "power", "partition", "pause"] as const;
/** Recovery from the disk takes tens of turns, and catching up takes hundreds. */
const turnsMax = [30, 300];

/** Strikes a machine again while it recovers from a crash or a pause. */
export function secondFault(world: FaultControls, every: Every): void {
  const takeDue = dueOf(world, name, every);
  world.watch(["fault"], (event) => {
    if (event.kind !== "fault" || (event.fault !== "restart" && event.fault !== "resume")) return;
    const node = nodeNamed(world, event.node);
    const n = node === undefined ? undefined : takeDue();
    // The event precedes the start of the process.
    if (node !== undefined && n !== undefined) world.after(0, () => strike(world, node, n));
  });
}

function strike(world: FaultControls, node: NodeId, n: number): void {
  const draw = drawsOf(world, name, n);
  if (!world.isUp(node)) return;
  const fault = world.decide(
    { kind: name, key: `${name}#${n}` },
    () => faults[draw("how", 0, faults.length - 1)],
  );
  const span = draw("for", 10 * millisecond, 2 * second);
  if (fault === "kill" || fault === "power") {
    const afterTurns = draw("turns", 1, turnsMax[draw("scale", 0, 1)] ?? 1);
    world.crash(node, { how: fault, afterTurns, downFor: span });
  } else if (fault !== undefined)
    world.after(draw("after", 0, 100 * millisecond), () => {
      if (fault === "partition") return world.after(span, isolate(world, node));
      world.pause(node);
      world.after(span, () => world.resume(node));
    });
}
