import { type Micros, millisecond } from "../../../core/base/units.ts";
import { between } from "../../../core/io/random.ts";
import type { World } from "../../world/world.ts";

/** In half of the runs, clients pause this long before the faults end. */
const quietMin: Micros = 300 * millisecond;
const quietMax: Micros = 1_500 * millisecond;
/** In half of those, this fraction of the frames between nodes is lost around the last appends. */
const lastLosses = 0.25;
const lossyBefore: Micros = 500 * millisecond;
const lossyAfter: Micros = 60 * millisecond;

/**
 * Decides whether clients pause before the faults end at `end`, and schedules it. Nodes must then detect
 * missing entries without new appends.
 */
export function planQuiet(world: World, end: Micros, silence: () => void): void {
  const { random, scheduler } = world;
  if (random.draw("quiet", 0) % 2 === 0) return;
  const quietAt = Math.max(0, end - between(random.draw("quiet", 1), quietMin, quietMax));
  scheduler.call(quietAt, silence);
  if (random.draw("quiet", 2) % 2 === 0) return;
  const { network } = world;
  scheduler.call(Math.max(0, quietAt - lossyBefore), () => {
    network.peerLoss = lastLosses;
  });
  scheduler.call(quietAt + lossyAfter, () => {
    network.peerLoss = 0;
  });
}
