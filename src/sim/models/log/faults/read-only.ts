import { millisecond } from "../../../../core/base/units.ts";
import type { FaultControls } from "../../../faults/fault-controls.ts";
import {
  type DurationOption,
  defaultDuration,
  durationOf,
  type Every,
  nodeNamed,
  pick,
} from "../../../faults/helpers.ts";

/**
 * Makes a node read-only for a while, half of the time the leader. A third of the time the node is also
 * restarted, so that it starts in read-only mode.
 */
export function readOnly(
  world: FaultControls,
  every: Every,
  { last = defaultDuration }: DurationOption,
): void {
  const name = "read-only";
  world.repeat(name, every, (n) => {
    const value = world.decide({ kind: name, key: `${name}#${n}` }, () => {
      const randomNode = pick(world, { stream: `${name}.who`, key: n }, world.nodes);
      if (world.draw(`${name}.leader`, n) % 2 !== 0) return randomNode;
      return world.leader({ stream: name, key: n }) ?? randomNode;
    });
    const node = nodeNamed(world, value);
    if (node === undefined || world.isReadOnly(node)) return;
    world.readOnly(node, true);
    if (world.draw(`${name}.restart`, n) % 3 === 0) world.shutDown(node, 200 * millisecond);
    world.after(durationOf(world, name, n, last), () => world.readOnly(node, false));
  });
}
