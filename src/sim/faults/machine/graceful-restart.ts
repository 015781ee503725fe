import type { FaultControls } from "../fault-controls.ts";
import { type Every, nodeNamed, pick } from "../helpers.ts";
import { downFor } from "./crash.ts";

/** Shuts a node down gracefully, as an operator would, and restarts it. */
export function gracefulRestart(world: FaultControls, every: Every): void {
  const name = "orderly-restart";
  world.repeat(name, every, (n) => {
    const value = world.decide({ kind: name, key: `${name}#${n}` }, () => {
      const node = pick(world, { stream: `${name}.who`, key: n }, world.machines);
      return node === undefined || !world.isUp(node) ? undefined : node;
    });
    const node = nodeNamed(world, value);
    if (node === undefined) return;
    world.shutDown(node, downFor(world, name, n));
  });
}
