import type { NodeId } from "#core/base/brand";
import { millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import type { FaultControls } from "#sim/faults/fault-controls";
import { massTakeovers } from "#sim/models/stream/takeovers";
import { streamTakeover } from "./stream-takeover.ts";

/** Pauses the proxies in turn, so that the later ones have contested locks. A bookie often pauses with them. */
function pauses(world: FaultControls): void {
  const kind = "single-fault";
  const machine = (role: string, n: number): NodeId => {
    const all = world.machines.filter((node) => node.startsWith(role));
    return all[n % all.length] as NodeId;
  };
  for (const [turn, seconds] of [4, 11, 18].entries()) {
    const value = world.draw(kind, turn);
    const proxy = machine("proxy", turn);
    const paused = value % 2 === 0 ? [proxy] : [proxy, machine("bookie", value >>> 1)];
    world.after(seconds * second, () => {
      if (world.now() >= world.duration) return;
      if (world.decide({ kind, key: `${kind}#${seconds}` }, () => proxy) === undefined) return;
      for (const node of paused) {
        world.pause(node);
        world.after(5_500 * millisecond, () => world.resume(node));
      }
    });
  }
}

/** A takeover repeats no wait for each stream, and does not wait for a bookie that its quorums do not need. */
export const streamPause: Scenario = {
  ...streamTakeover,
  name: "stream-pause",
  summary: "a proxy with many busy streams pauses; appends wait briefly",
  roles: { bookie: 3, proxy: [2, 2, 3], writer: 2 },
  createService: massTakeovers,
  duration: 24 * second,
  nemesis: pauses,
};
