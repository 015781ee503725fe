import { type Micros, millisecond, second } from "../../core/base/units.ts";
import type { FaultControls } from "./fault-controls.ts";
import { drawsOf, type Every, nodeNamed } from "./helpers.ts";

const name = "hand-over";
const interruptions = ["delay", "delay", "lose", "pause", "pause", "crash"] as const;
/** The longest interruption outlasts a session and the timeout of a request. */
const spansMax: readonly Micros[] = [200 * millisecond, 2 * second, 8 * second];
/** A hand-over has several steps, so a fault waits for one of the next few. */
const stepsSkippedMax = 5;

/**
 * Interrupts a process just after a step of a hand-over, such as a fence or a change of owner: one of its
 * next requests is delayed or lost, or it is paused or crashes.
 */
export function interruptHandOver(world: FaultControls, every: Every): void {
  let due: { readonly n: number; stepsLeft: number } | undefined;
  world.repeat(name, every, (n) => {
    due = { n, stepsLeft: drawsOf(world, name, n)("steps", 0, stepsSkippedMax) };
  });
  world.watch(["service"], (event) => {
    if (due === undefined || event.kind !== "service" || event.isHandOver !== true) return;
    if (due.stepsLeft-- > 0) return;
    const { n } = due;
    due = undefined;
    interrupt(world, event.node, n);
  });
}

function interrupt(world: FaultControls, process: string, n: number): void {
  const draw = drawsOf(world, name, n);
  const how = world.decide(
    { kind: name, key: `${name}#${n}` },
    () => interruptions[draw("how", 0, interruptions.length - 1)],
  );
  if (how === undefined) return;
  const span = draw("for", 10 * millisecond, spansMax[draw("scale", 0, spansMax.length - 1)] ?? second);
  const node = nodeNamed(world, process);
  // Client processes neither crash nor pause.
  if (node === undefined || how === "delay" || how === "lose")
    return world.disturbRequest(process, {
      skipped: draw("skipped", 0, 2),
      delay: how === "lose" ? "lost" : span,
    });
  if (how === "crash")
    return world.crash(node, { how: "kill", afterTurns: draw("turns", 1, 6), downFor: span });
  world.pause(node);
  world.after(span, () => world.resume(node));
}
