import { millisecond } from "../../../core/base/units.ts";
import type { FaultControls } from "../fault-controls.ts";
import { type Every, nodeNamed, pick, within } from "../helpers.ts";

/** Pauses a process, which is the leader half of the time. It runs nothing, and its input queues up. */
export function pause(world: FaultControls, every: Every): void {
  const name = "pause";
  world.repeat(name, every, (n) => {
    const value = world.decide({ kind: name, key: `${name}#${n}` }, () => {
      const randomNode = pick(world, { stream: `${name}.who`, key: n }, world.machines);
      const targetsLeader = world.draw(`${name}.leader`, n) % 2 === 0;
      const node = (targetsLeader ? world.leader({ stream: name, key: n }) : undefined) ?? randomNode;
      return node !== undefined && world.isUp(node) ? node : undefined;
    });
    const node = nodeNamed(world, value);
    if (node === undefined) return;
    const high = world.settings["process.pauseMax"];
    const pauseFor = within(
      world,
      { stream: `${name}.for`, key: n },
      { low: Math.min(high, 10 * millisecond), high },
    );
    world.pause(node);
    world.after(pauseFor, () => world.resume(node));
  });
}
