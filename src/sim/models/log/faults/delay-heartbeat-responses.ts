import { millisecond } from "../../../../core/base/units.ts";
import type { FaultControls } from "../../../faults/fault-controls.ts";
import { type Every, runningLeader, within } from "../../../faults/helpers.ts";

/** Responses are held for this long before the leader is paused, which covers one or two heartbeats. */
const beforeMin = 30 * millisecond;
const beforeMax = 160 * millisecond;
/** Long enough for the others to elect a new leader and to acknowledge something. */
const frozenMin = 700 * millisecond;
const frozenMax = 2_000 * millisecond;
/**
 * Each peer's frames arrive up to this long before the leader resumes, and queue after the calls received
 * until then.
 */
const earlyMax = 400 * millisecond;
const deafMax = 300 * millisecond;

/**
 * Delays the followers' last responses to the leader, and pauses it. On resuming, the leader finds those
 * responses queued after newer client calls, while a successor may have acknowledged more. Responses to
 * rounds that began before a call prove nothing about that call.
 */
export function delayHeartbeatResponses(world: FaultControls, every: Every): void {
  const name = "held-answers";
  world.repeat(name, every, (n) => {
    const leader = runningLeader(world, name, n);
    if (leader === undefined) return;
    const draw = (what: string, low: number, high: number, key = n): number =>
      within(world, { stream: `${name}.${what}`, key }, { low, high });
    const before = draw("before", beforeMin, beforeMax);
    const frozen = draw("for", frozenMin, frozenMax);
    const others = world.nodes.filter((node) => node !== leader);
    others.forEach((other, i) => {
      const early = draw("early", 0, earlyMax, n * 16 + i);
      world.clog(other, leader, world.now() + before + frozen - early);
    });
    world.after(before, () => {
      if (!world.isUp(leader)) return;
      const cut = world.cut([leader], others);
      world.pause(leader);
      world.after(frozen, () => world.resume(leader));
      world.after(frozen + draw("deaf", 0, deafMax), () => cut.heal());
    });
  });
}
