import type { FaultControls } from "./fault-controls.ts";
import type { Every, Lasting } from "./names.ts";
import { lasting, lastsFor, nodeNamed, shuffled } from "./names.ts";

/** Delays all frames in one direction between two nodes for a while. Nothing is lost. */
export function clog(world: FaultControls, every: Every, { last = lasting }: Lasting): void {
  const name = "clog";
  world.repeat(name, every, (n) => {
    const value = world.decide({ kind: name, key: `${name}#${n}` }, () =>
      shuffled(world, { stream: name, key: n }, world.machines).slice(0, 2).join(">"),
    );
    const [from, to] = (value ?? "").split(">").map((id) => nodeNamed(world, id));
    if (from === undefined || to === undefined) return;
    const lasts = lastsFor(world, name, n, last);
    world.clog(from, to, world.now() + lasts);
  });
}
