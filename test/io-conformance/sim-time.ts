import type { World } from "#sim/world/world";
import type { IoWorld } from "./world.ts";

const patience = 10_000_000;

/** How a suite waits in a simulated world. */
export function simulatedTime(world: World): Pick<IoWorld, "settle" | "pass"> {
  return {
    async settle(until) {
      const limit = world.scheduler.now + patience;
      while (!until()) {
        if (world.scheduler.run(limit, 1) !== "slice") {
          if (until()) return;
          throw new Error("it did not happen");
        }
      }
    },
    async pass(micros) {
      world.scheduler.run(world.scheduler.now + micros);
    },
  };
}
