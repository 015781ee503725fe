import type { NodeId } from "../../core/base/brand.ts";
import { millisecond, second } from "../../core/base/units.ts";
import type { FaultControls } from "./fault-controls.ts";
import type { Every } from "./helpers.ts";
import { drawsOf, nodeNamed, pick, shuffled } from "./helpers.ts";

const name = "corrupt-snapshots";
const variants = ["running", "running", "restarted", "others", "others", "all-restarted"] as const;

/**
 * Corrupts or deletes snapshots and checkpoints:
 * - `running`: on a running node, usually the leader, while another is down and will need its snapshot.
 * - `restarted`: on a node that crashes.
 * - `others`: on all nodes but one, which all crash.
 * - `all-restarted`: the same, but the intact node crashes too, and forgets where the log starts.
 */
export function corruptSnapshots(world: FaultControls, every: Every): void {
  world.repeat(name, every, (n) => {
    const at = { stream: `${name}.who`, key: n };
    const value = world.decide({ kind: name, key: `${name}#${n}`, prepares: true }, () => {
      const variant = pick(world, { stream: `${name}.how`, key: n }, variants);
      const node = (variant === "running" ? world.leader(at) : undefined) ?? pick(world, at, world.nodes);
      return node !== undefined && world.hasSnapshot(node) ? `${variant} ${node}` : undefined;
    });
    const [variant, which] = value?.split(" ") ?? [];
    const node = nodeNamed(world, which);
    if (node !== undefined && variant !== undefined && inject(world, variant, node, n)) world.struck();
  });
}

function inject(world: FaultControls, variant: string, node: NodeId, n: number): boolean {
  const draw = drawsOf(world, name, n);
  const value = world.draw(`${name}.where`, n);
  const others = shuffled(
    world,
    { stream: `${name}.others`, key: n },
    world.nodes.filter((other) => other !== node),
  );
  const crash = (one: NodeId, downMax: number): void =>
    world.crash(one, { how: "kill", downFor: draw(`down.${one}`, 10 * millisecond, downMax) });
  if (variant === "running") {
    if (!world.corruptSnapshots(node, "on-node", value)) return false;
    for (const other of others.slice(0, 1)) crash(other, 3 * second);
    return true;
  }
  if (variant === "restarted") {
    crash(node, 500 * millisecond);
    return world.corruptSnapshots(node, "on-node", value);
  }
  if (!world.nodes.every((one) => world.isMember(one))) return false;
  for (const one of variant === "others" ? others : world.nodes) crash(one, 500 * millisecond);
  return world.corruptSnapshots(node, "on-others", value);
}
