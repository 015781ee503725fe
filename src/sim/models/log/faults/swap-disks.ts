import type { NodeId } from "../../../../core/base/brand.ts";
import { millisecond } from "../../../../core/base/units.ts";
import type { FaultControls } from "../../../faults/fault-controls.ts";
import { drawsOf, type Every, nodeNamed, pick } from "../../../faults/helpers.ts";

const name = "swap-disks";
const clogAfterReturn = 300 * millisecond;

/**
 * A follower runs on a new disk, too briefly for the vote to move there. The new disk acknowledges entries that
 * no other follower receives, and the old disk returns without them.
 */
export function swapDisks(world: FaultControls, every: Every): void {
  let busyUntil = 0;
  let wipes = 0;
  world.repeat(name, every, (n) => {
    const leader = world.leader();
    const isHealthy = world.nodes.every((node) => world.isMember(node) && world.mayHarm(node));
    if (leader === undefined || !isHealthy || world.now() < busyUntil) return;
    const followers = world.nodes.filter((node) => node !== leader);
    const value = world.decide({ kind: name, key: `${name}#${n}` }, () =>
      pick(world, { stream: `${name}.who`, key: n }, followers),
    );
    const node = nodeNamed(world, value);
    if (node === undefined) return;
    world.crash(node, { how: "power" });
    const isWiped = world.wipe(node);
    world.restart(node);
    // Some disks stay, so that later swaps happen under a membership from the log.
    if (!isWiped || wipes++ % 4 === 0) return;
    const draw = drawsOf(world, name, n);
    const clogAt = draw("clog", 400 * millisecond, 1_500 * millisecond);
    const backAt = clogAt + draw("back", 100 * millisecond, 400 * millisecond);
    busyUntil = world.now() + backAt + clogAfterReturn;
    world.after(clogAt, () => {
      for (const other of followers) if (other !== node) world.clog(leader, other, busyUntil, "bulk");
      // The leader counts acknowledgements again when its own sync completes.
      world.stallDisk(leader, backAt - clogAt + clogAfterReturn / 2);
    });
    world.after(backAt, () => {
      swap(world, node);
      world.clog(leader, node, busyUntil, "bulk");
    });
  });
}

function swap(world: FaultControls, node: NodeId): void {
  if (!world.isUp(node)) return;
  world.crash(node, { how: "power" });
  world.mountFormer(node);
  world.restart(node);
}
