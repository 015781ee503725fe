import { millisecond } from "../../../core/base/units.ts";
import type { FaultControls } from "../fault-controls.ts";
import { type Every, nodeNamed, pick, within } from "../helpers.ts";

const downMin = 10 * millisecond;
const downMax = 3_000 * millisecond;

/**
 * Wipes a voter's directory while its process is down, as a disk replacement would. Half of the time it is
 * the leader's. The budget allows a minority of the voters, each any number of times.
 */
export function wipe(world: FaultControls, every: Every): void {
  const name = "wipe";
  const wiped = new Set<string>();
  world.repeat(name, every, (n) => {
    const value = world.decide({ kind: name, key: `${name}#${n}` }, () => {
      // A directory that no voter knows can simply be recreated: only members have anything to lose.
      const voters = world.machines.filter(
        (node) => world.mayHarm(node) && (world.isMember(node) || wiped.has(node)),
      );
      const randomNode = pick(world, { stream: `${name}.who`, key: n }, voters);
      const leader = world.leader({ stream: name, key: n });
      const targetsLeader =
        leader !== undefined && voters.includes(leader) && world.draw(`${name}.leader`, n) % 2 === 0;
      return targetsLeader ? leader : randomNode;
    });
    const node = nodeNamed(world, value);
    if (node === undefined) return;
    world.crash(node, { how: world.draw(`${name}.how`, n) % 2 === 0 ? "kill" : "power" });
    if (world.wipe(node)) wiped.add(node);
    const downFor = within(world, { stream: `${name}.down`, key: n }, { low: downMin, high: downMax });
    world.after(downFor, () => world.restart(node));
  });
}
