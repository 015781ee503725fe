import { millisecond } from "../../../core/base/units.ts";
import type { FaultControls } from "../fault-controls.ts";
import { type Every, nodeNamed, pick, within } from "../helpers.ts";

/** One disk becomes many times slower for a while. */
export function slowDisk(world: FaultControls, every: Every): void {
  const name = "slow-disk";
  world.repeat(name, every, (n) => {
    const value = world.decide({ kind: name, key: `${name}#${n}` }, () => {
      const node = pick(world, { stream: `${name}.who`, key: n }, world.machines);
      const factor = within(world, { stream: `${name}.factor`, key: n }, { low: 2, high: 100 });
      return node === undefined ? undefined : `${node} ${factor}`;
    });
    const [who, factor] = value?.split(" ") ?? [];
    const node = nodeNamed(world, who);
    if (node === undefined) return;
    world.slowDisk(node, Math.max(1, Number(factor) | 0));
    const slowFor = within(
      world,
      { stream: `${name}.for`, key: n },
      { low: 100 * millisecond, high: 3_000 * millisecond },
    );
    world.after(slowFor, () => world.slowDisk(node, 1));
  });
}
