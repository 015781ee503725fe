import { millisecond, second } from "../../../../core/base/units.ts";
import type { FaultControls } from "../../../faults/fault-controls.ts";
import { drawsOf, type Every, nodeNamed, pick } from "../../../faults/helpers.ts";

/** From less to much more than the time after which a leader considers a process dead. */
const lastsMin = 500 * millisecond;
const lastsMax = 14 * second;

/**
 * Starts a second process with the id of a running node, on an empty disk or on the disk that the node lost
 * earlier. Some peers reach it at the node's address. Later, one of the two processes stops.
 */
export function duplicateProcess(world: FaultControls, every: Every): void {
  const name = "secondProcess";
  world.repeat(name, every, (n) => {
    const draw = drawsOf(world, name, n);
    const value = world.decide({ kind: name, key: `${name}#${n}` }, () =>
      pick(
        world,
        { stream: `${name}.who`, key: n },
        world.nodes.filter((node) => world.hasStarted(node) && world.mayHarm(node)),
      ),
    );
    const node = nodeNamed(world, value);
    if (node === undefined) return;
    const others = world.nodes.filter((other) => other !== node);
    const reachedBy = others.filter((_, i) => (draw("reach", 0, 255) >> i) % 2 === 1);
    const old = draw("disk", 0, 2) > 0;
    if (
      !(old && world.startSecond(node, "former", reachedBy)) &&
      !world.startSecond(node, "empty", reachedBy)
    )
      return;
    const stopped = draw("gone", 0, 1) === 0 ? "first" : "second";
    world.after(draw("for", lastsMin, lastsMax), () => world.endSecond(node, stopped));
  });
}
