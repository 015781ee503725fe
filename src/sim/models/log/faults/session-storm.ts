import type { NodeId } from "../../../../core/base/brand.ts";
import { millisecond } from "../../../../core/base/units.ts";
import type { FaultControls } from "../../../faults/fault-controls.ts";
import { dueOf, type Every, nodeNamed, within } from "../../../faults/helpers.ts";

/**
 * The crash occurs within this many turns of the leader after a commit, so the responses may or may not have
 * been sent.
 */
const turnsMax = 3;
const downMin = 300 * millisecond;
const downMax = 1_500 * millisecond;

/**
 * Crashes the leader just after a commit, and sends many new clients to its successor. They open more
 * sessions than the nodes retain, before the clients whose responses were lost can retry.
 */
export function sessionStorm(world: FaultControls, every: Every): void {
  const name = "crowd";
  const takeDue = dueOf(world, name, every);
  world.watch(["commit"], (event) => {
    if (event.kind !== "commit" || !event.leader) return;
    const n = takeDue();
    if (n === undefined) return;
    const value = world.decide({ kind: name, key: `${name}#${n}` }, () => event.node);
    const leader: NodeId | undefined = nodeNamed(world, value);
    if (leader === undefined) return;
    const draw = (what: string, low: number, high: number): number =>
      within(world, { stream: `${name}.${what}`, key: n }, { low, high });
    world.crash(leader, {
      how: "kill",
      afterTurns: draw("turns", 1, turnsMax),
      downFor: draw("down", downMin, downMax),
    });
    world.after(1, () => world.sessionStorm(event.group));
  });
}
