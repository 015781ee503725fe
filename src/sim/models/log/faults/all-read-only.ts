import { millisecond } from "../../../../core/base/units.ts";
import type { FaultControls } from "../../../faults/fault-controls.ts";
import {
  type DurationOption,
  defaultDuration,
  durationOf,
  type Every,
  within,
} from "../../../faults/helpers.ts";

/** Makes every node read-only, one after another. One of them must still lead, to serve reads. */
export function allReadOnly(
  world: FaultControls,
  every: Every,
  { last = defaultDuration }: DurationOption,
): void {
  const name = "all-read-only";
  world.repeat(name, every, (n) => {
    if (world.decide({ kind: name, key: `${name}#${n}` }, () => "all") === undefined) return;
    const duration = durationOf(world, name, n, last);
    world.nodes.forEach((node, i) => {
      const at = within(
        world,
        { stream: `${name}.at`, key: n * 16 + i },
        { low: 0, high: 500 * millisecond },
      );
      world.after(at, () => world.readOnly(node, true));
      world.after(at + duration, () => world.readOnly(node, false));
    });
  });
}
