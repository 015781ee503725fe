import type { FaultControls } from "../fault-controls.ts";
import { type Every, within } from "../helpers.ts";
import { downFor } from "./crash.ts";

/** All nodes lose power at almost the same time, and restart one by one. */
export function powerLoss(world: FaultControls, every: Every): void {
  const name = "power-loss";
  world.repeat(name, every, (n) => {
    if (world.decide({ kind: name, key: `${name}#${n}` }, () => "all") === undefined) return;
    world.machines.forEach((node, i) => {
      const key = n * 16 + i;
      const afterTurns = within(world, { stream: `${name}.turns`, key }, { low: 0, high: 2 });
      world.crash(node, { how: "power", afterTurns, downFor: downFor(world, name, key) });
    });
  });
}
