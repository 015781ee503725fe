import type { NodeId } from "../../../../core/base/brand.ts";
import type { Entry } from "../../../../core/base/entry.ts";
import { millisecond, second } from "../../../../core/base/units.ts";
import { membersOf } from "../../../../core/raft/members.ts";
import type { FaultControls } from "../../../faults/fault-controls.ts";
import { durationOf, type Every, nodeNamed, pick, within } from "../../../faults/helpers.ts";

const downMin = 10 * millisecond;
const downMax = 1_500 * millisecond;
/** When the old disk is remounted. By then the node has usually regained its vote, or is about to. */
const oldDiskMin = 1 * second;
const oldDiskMax = 7 * second;

/**
 * A voter permanently loses its disk, and another loses its disk as soon as the first is a voter again. In
 * a third of the cases, the old disk is remounted after it has been replaced.
 */
export function lostDisk(world: FaultControls, every: Every): void {
  const name = "lostDisk";
  const lost = new Set<NodeId>();
  world.repeat(name, every, (n) => {
    const value = world.decide({ kind: name, key: `${name}#${n}` }, () =>
      pick(
        world,
        { stream: `${name}.who`, key: n },
        world.nodes.filter((node) => (world.isMember(node) || lost.has(node)) && world.mayHarm(node)),
      ),
    );
    const node = nodeNamed(world, value);
    if (node === undefined) return;
    // Unsynced data is lost with the disk.
    world.crash(node, { how: "power" });
    if (!world.wipe(node)) return world.restart(node);
    lost.add(node);
    const downFor = within(world, { stream: `${name}.down`, key: n }, { low: downMin, high: downMax });
    world.after(downFor, () => world.restart(node));
    if (world.draw(`${name}.old`, n) % 3 !== 0) return;
    const until = within(world, { stream: `${name}.until`, key: n }, { low: oldDiskMin, high: oldDiskMax });
    world.after(downFor + until, () => {
      world.crash(node, { how: "power" });
      world.mountFormer(node);
      world.restart(node);
    });
  });
}

const cutMin = 400 * millisecond;
const cutMax = 2_500 * millisecond;

/**
 * Injects a fault just after a leader appends a membership entry. The leader either crashes within its next
 * turns, possibly after the entry commits, or is partitioned from all other nodes or from one of them.
 */
export function interruptMembershipChange(world: FaultControls, every: Every): void {
  const name = "betweenLists";
  let seen = 0;
  let restsUntil = every.first ?? 0;
  world.watch(["append"], (event) => {
    if (event.kind !== "append" || event.node !== world.leaderOf(event.group)) return;
    if (!event.entries.some((entry: Entry) => membersOf(entry) !== undefined)) return;
    if (world.now() < restsUntil) return;
    const n = seen++;
    restsUntil = world.now() + durationOf(world, `${name}.rest`, n, every);
    const others = world.nodes.filter((node) => node !== event.node);
    const value = world.decide({ kind: name, key: `${name}#${n}` }, () => {
      const kind = world.draw(name, n) % 5;
      if (kind < 2) return `crash ${1 + (world.draw(`${name}.turns`, n) % 24)}`;
      const one = pick(world, { stream: `${name}.who`, key: n }, others);
      return kind === 2 ? "cut" : kind === 3 && one !== undefined ? `cut ${one}` : undefined;
    });
    const [what, which] = value?.split(" ") ?? [];
    if (what === "crash") {
      const how = world.draw(`${name}.how`, n) % 2 === 0 ? "kill" : "power";
      const downFor = within(world, { stream: `${name}.down`, key: n }, { low: downMin, high: downMax });
      world.crash(event.node, { how, afterTurns: Math.max(1, Number(which) | 0), downFor });
    } else if (what === "cut") {
      const from = others.filter((node) => which === undefined || node === which);
      const cuts = [world.cut([event.node], from), world.cut(from, [event.node])];
      const lasts = within(world, { stream: `${name}.for`, key: n }, { low: cutMin, high: cutMax });
      world.after(lasts, () => {
        for (const cut of cuts) cut.heal();
      });
    }
  });
}
