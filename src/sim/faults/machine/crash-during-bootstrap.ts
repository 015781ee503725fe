import { millisecond } from "../../../core/base/units.ts";
import type { FaultControls } from "../fault-controls.ts";
import { type Every, nodeNamed, pick, within } from "../helpers.ts";

/** Bootstrap takes a few dozen round trips and syncs. This limit leaves it time to finish. */
const crashesMax = 3;
const downMax = 100 * millisecond;

/**
 * Crashes processes while a new group bootstraps, which involves every machine. The interval is the time
 * between crashes.
 */
export function crashDuringBootstrap(world: FaultControls, { min, max }: Every): void {
  const name = "founding-crash";
  const next = (n: number): void => {
    world.after(within(world, { stream: name, key: n }, { low: min, high: max }), () => {
      const bootstrapping = world.machines.filter((node) => world.isUp(node) && !world.isMember(node));
      const value = world.decide({ kind: name, key: `${name}#${n}` }, () =>
        pick(world, { stream: `${name}.who`, key: n }, bootstrapping),
      );
      // Saved runs may have a number of turns after the name.
      const node = nodeNamed(world, value?.split(" ")[0]);
      const downFor = within(world, { stream: `${name}.down`, key: n }, { low: 0, high: downMax });
      const how = world.draw(`${name}.how`, n) % 2 === 0 ? "kill" : "power";
      if (node !== undefined) world.crash(node, { how, afterTurns: 1, downFor });
      if (n + 1 < crashesMax) next(n + 1);
    });
  };
  next(0);
}
