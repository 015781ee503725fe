import type { FaultControls } from "../fault-controls.ts";
import { type Every, pick } from "../helpers.ts";
import { crashRepeatedly } from "./crash.ts";

/** Crashes a random node repeatedly. */
export function crashNode(world: FaultControls, every: Every): void {
  crashRepeatedly(world, {
    name: "crash-node",
    every,
    choose: (n) => pick(world, { stream: "crash-node.who", key: n }, world.machines),
  });
}
