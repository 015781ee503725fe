import type { NodeId } from "../../../../core/base/brand.ts";
import { type Micros, millisecond, second } from "../../../../core/base/units.ts";
import type { FaultControls } from "../../../faults/fault-controls.ts";
import { durationOf, type Every, nodeNamed, pick } from "../../../faults/helpers.ts";

const name = "final-outage";

/**
 * Keeps a follower down for the last seconds of the faults, while the log's start moves past its log:
 * - In a group of three, an operator tries to remove the other follower, which the leader must refuse. In half
 *   of the runs, that leader has just been elected.
 * - The leader's snapshots are corrupted last, so that retention does not replace them before the follower
 *   needs one. In half of the runs, no other node can replace the oldest either.
 */
export function finalOutage(world: FaultControls, every: Every): void {
  const [group] = world.groups;
  if (group === undefined) return;
  const beforeEnd = (span: Micros, act: () => void): void => {
    if (world.duration > span) world.after(world.duration - span - world.now(), act);
  };
  const followers = (): NodeId[] => world.nodes.filter((node) => node !== world.leader());
  const decide = (step: string, draw: () => string | undefined): NodeId | undefined =>
    nodeNamed(world, world.decide({ kind: name, key: `${name}.${step}` }, draw));
  const remove = (node: NodeId): void =>
    world.changeMembers(group, { kind: "remove", node }, () => undefined);
  const outage = durationOf(world, name, 0, every);
  beforeEnd(outage, () => {
    const running = followers().filter((node) => world.isUp(node));
    const down = decide("crash", () => pick(world, { stream: name, key: 0 }, running));
    if (down === undefined) return;
    world.crash(down, { how: "kill" });
    beforeEnd(Math.min(outage, 3 * second), () => {
      const leader = world.leader();
      if (world.nodes.length !== 3 || world.isUp(down) || leader === undefined) return;
      const node = decide("remove", () => followers().find((one) => one !== down));
      if (node === undefined) return;
      if (world.draw(name, 3) % 2 === 0) return remove(node);
      world.watch(["role"], (event) => {
        if (event.kind === "role" && event.role === "leader" && event.node === node && !world.isUp(down))
          world.after(0, () => remove(leader));
      });
      world.transferLeadership(group, node);
    });
  });
  beforeEnd(10 * millisecond, () => {
    const leader = decide("corrupt", () => world.leader());
    if (leader === undefined) return;
    const value = world.draw(name, 1);
    if (!world.corruptSnapshots(leader, "on-node", value) || world.draw(name, 2) % 2 === 0) return;
    for (const node of followers()) if (world.hasStarted(node)) world.corruptSnapshots(node, "older", value);
  });
}
