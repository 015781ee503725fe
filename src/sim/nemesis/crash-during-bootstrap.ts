import { crashAt } from "./crash-at.ts";
import type { FaultControls } from "./fault-controls.ts";
import { type Every, pick, within } from "./helpers.ts";

/** Bootstrap takes a few dozen round trips and syncs. This limit leaves it time to finish. */
const crashesMax = 3;

/**
 * Crashes processes while a new group bootstraps, which involves every machine. The interval is the time
 * between crashes.
 */
export function crashDuringBootstrap(world: FaultControls, { min, max }: Every): void {
  const name = "founding-crash";
  const next = (n: number): void => {
    world.after(within(world, { stream: name, key: n }, { low: min, high: max }), () => {
      const bootstrapping = world.machines.filter((node) => world.isUp(node) && !world.isMember(node));
      const node = pick(world, { stream: `${name}.who`, key: n }, bootstrapping);
      const how = world.draw(`${name}.how`, n) % 2 === 0 ? "kill" : "power";
      if (node !== undefined) crashAt(world, { node, name, n, how, high: 0 });
      if (n + 1 < crashesMax) next(n + 1);
    });
  };
  next(0);
}
