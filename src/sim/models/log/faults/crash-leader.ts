import type { FaultControls } from "../../../faults/fault-controls.ts";
import type { Every } from "../../../faults/helpers.ts";
import { crashRepeatedly } from "../../../faults/machine/crash.ts";

const name = "crash-leader";

/** Crashes the current leader repeatedly, or with `once` only after the first interval. */
export function crashLeader(
  world: FaultControls,
  every: Every,
  { once = false }: { readonly once?: boolean } = {},
): void {
  let done = false;
  crashRepeatedly(world, {
    name,
    // Later intervals extend past the end of the run.
    every: once ? { min: every.min, max: every.max } : every,
    choose: (n) => {
      if (done) return undefined;
      const leader = world.leader({ stream: name, key: n });
      done = once && leader !== undefined;
      return leader;
    },
  });
}
