import type { FaultControls } from "../fault-controls.ts";
import {
  type DurationOption,
  defaultDuration,
  durationOf,
  type Every,
  nodeNamed,
  shuffled,
} from "../helpers.ts";

/** Delays all frames in one direction between two nodes for a while. Nothing is lost. */
export function clog(world: FaultControls, every: Every, { last = defaultDuration }: DurationOption): void {
  const name = "clog";
  world.repeat(name, every, (n) => {
    const value = world.decide({ kind: name, key: `${name}#${n}` }, () =>
      shuffled(world, { stream: name, key: n }, world.machines).slice(0, 2).join(">"),
    );
    const [from, to] = (value ?? "").split(">").map((id) => nodeNamed(world, id));
    if (from === undefined || to === undefined) return;
    const lasts = durationOf(world, name, n, last);
    world.clog(from, to, world.now() + lasts);
  });
}
