import { millisecond } from "../../../../core/base/units.ts";
import type { FaultControls } from "../../../faults/fault-controls.ts";
import { type Every, isolate, runningLeader, within } from "../../../faults/helpers.ts";

/** Long enough for the others to elect a new leader and to acknowledge something. */
const frozenMin = 500 * millisecond;
const frozenMax = 2_000 * millisecond;
/** After it resumes, the leader can reach only its clients for this long. */
const deafMin = 20 * millisecond;
const deafMax = 600 * millisecond;

/**
 * Pauses the leader and isolates it from the other nodes. When it resumes, it finds client calls waiting
 * before it can learn of its successor, so any response from its local state is stale.
 */
export function freezeLeader(world: FaultControls, every: Every): void {
  const name = "freeze-leader";
  world.repeat(name, every, (n) => {
    const leader = runningLeader(world, name, n);
    if (leader === undefined) return;
    const heal = isolate(world, leader);
    world.pause(leader);
    const frozen = within(world, { stream: `${name}.for`, key: n }, { low: frozenMin, high: frozenMax });
    const deaf = within(world, { stream: `${name}.deaf`, key: n }, { low: deafMin, high: deafMax });
    world.after(frozen, () => world.resume(leader));
    world.after(frozen + deaf, heal);
  });
}
