import { millisecond } from "../../../core/base/units.ts";
import type { FaultControls } from "../fault-controls.ts";
import { type Every, nodeNamed, pick, within } from "../helpers.ts";

/** Shorter than the time for which a node retries a read before it gives up. */
const outageMin = 200 * millisecond;
const outageMax = 2_500 * millisecond;

/** Fails every read of a disk for a while, as during a device reset. */
export function readOutage(world: FaultControls, every: Every): void {
  const name = "read-outage";
  world.repeat(name, every, (n) => {
    const value = world.decide({ kind: name, key: `${name}#${n}` }, () => {
      const leader =
        world.draw(`${name}.leader`, n) % 2 === 0 ? world.leader({ stream: name, key: n }) : undefined;
      return leader ?? pick(world, { stream: `${name}.who`, key: n }, world.machines);
    });
    const node = nodeNamed(world, value);
    if (node === undefined || !world.isUp(node)) return;
    world.failReads(node, true);
    const lasts = within(world, { stream: `${name}.for`, key: n }, { low: outageMin, high: outageMax });
    world.after(lasts, () => world.failReads(node, false));
  });
}
