import { millisecond } from "../../../core/base/units.ts";
import type { FaultControls } from "../fault-controls.ts";
import { type Every, nodeNamed, pick, within } from "../helpers.ts";

const lagMin = 50 * millisecond;
const lagMax = 1_500 * millisecond;

/**
 * Delays one of the two connections between nodes: usually entries arrive late while heartbeats,
 * acknowledgements and responses pass, and sometimes the reverse. A follower then hears from a leader whose
 * entries it lacks, receives a read index beyond its log, and acknowledges what its log held before those
 * entries arrived.
 */
export function laneLag(world: FaultControls, every: Every): void {
  const name = "lane-lag";
  world.repeat(name, every, (n) => {
    const value = world.decide({ kind: name, key: `${name}#${n}` }, () => {
      const leader = world.leader({ stream: name, key: n });
      const from =
        leader !== undefined && world.draw(`${name}.leader`, n) % 4 !== 0
          ? leader
          : pick(world, { stream: `${name}.from`, key: n }, world.machines);
      const others = (from === leader ? world.nodes : world.machines).filter((node) => node !== from);
      const to = pick(world, { stream: `${name}.to`, key: n }, others);
      return `${from}>${to} ${world.draw(`${name}.lane`, n) % 4 === 0 ? "control" : "bulk"}`;
    });
    const [pair = "", lane] = (value ?? "").split(" ");
    const [from, to] = pair.split(">").map((id) => nodeNamed(world, id));
    if (from === undefined || to === undefined) return;
    const lag = within(world, { stream: `${name}.for`, key: n }, { low: lagMin, high: lagMax });
    world.clog(from, to, world.now() + lag, lane === "control" ? "control" : "bulk");
  });
}
