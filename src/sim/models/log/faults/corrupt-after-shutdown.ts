import type { NodeId } from "../../../../core/base/brand.ts";
import { millisecond } from "../../../../core/base/units.ts";
import { type FaultControls, gracefulStop } from "../../../faults/fault-controls.ts";
import { type Every, nodeNamed, pick, within } from "../../../faults/helpers.ts";

/** An uptime in which little or nothing is appended: just long enough to start and be contacted by peers. */
const uptimeMin = 80 * millisecond;
const uptimeMax = 300 * millisecond;
const downMax = 500 * millisecond;

/**
 * Shuts a node down gracefully, in half of the cases soon after a crash, and corrupts the last batch of its
 * log while it is down. No batch follows it, so only the sync marker written on close proves that it was
 * synced.
 */
export function corruptAfterShutdown(world: FaultControls, every: Every): void {
  const name = "closed-rot";
  const closing = new Map<NodeId, number>();
  const close = (node: NodeId, n: number): void => {
    // A log that has not been opened writes no sync marker.
    if (!world.hasStarted(node) || world.isPaused(node) || !world.isMember(node)) return;
    closing.set(node, n);
    world.shutDown(node, within(world, { stream: `${name}.down`, key: n }, { low: 0, high: downMax }));
  };
  world.repeat(name, every, (n) => {
    const value = world.decide({ kind: name, key: `${name}#${n}`, prepares: true }, () => {
      const able = world.nodes.filter(
        (node) => world.isUp(node) && world.isMember(node) && world.mayHarm(node),
      );
      return pick(world, { stream: `${name}.who`, key: n }, able);
    });
    const node = nodeNamed(world, value);
    if (node === undefined) return;
    if (world.draw(`${name}.anew`, n) % 2 === 0) return close(node, n);
    world.crash(node, { how: "kill", downFor: 0 });
    world.after(within(world, { stream: `${name}.life`, key: n }, { low: uptimeMin, high: uptimeMax }), () =>
      close(node, n),
    );
  });
  world.watch(["fault", "disk"], (event) => {
    if (event.kind === "disk") {
      // The node may have failed to write its sync marker.
      closing.delete(event.node);
      return;
    }
    if (event.kind !== "fault" || event.fault !== "crash" || event.node === "") return;
    const n = closing.get(event.node);
    closing.delete(event.node);
    if (n === undefined || event.detail !== gracefulStop) return;
    if (world.damage(event.node, "tail", world.draw(`${name}.where`, n))) world.struck();
  });
}
