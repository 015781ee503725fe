import type { NodeId } from "../../../../core/base/brand.ts";
import { millisecond, second } from "../../../../core/base/units.ts";
import type { FaultControls } from "../../../faults/fault-controls.ts";
import { drawsOf, type Every, nodeNamed, pick, shuffled } from "../../../faults/helpers.ts";

const name = "corrupt-snapshots";
/** How long the nodes take to trim their logs after the start has moved. */
const trimTime = 80 * millisecond;
const variants = ["running", "restarted", "others", "all-restarted", "lagging", "lagging"] as const;

/**
 * Corrupts or deletes snapshots and checkpoints:
 * - `running`: on a running node, usually the leader, while another is down and will need its snapshot.
 * - `restarted`: on a node that crashes.
 * - `others`: on all nodes but one, which all crash.
 * - `all-restarted`: the same, but the intact node crashes too, and forgets where the log starts.
 * - `lagging`: the same, but the intact node crashes first, and misses that the others trim their logs.
 */
export function corruptSnapshots(world: FaultControls, every: Every): void {
  /** The intact node of a `lagging` occurrence, and how many more moves of the log's start it is to miss. */
  let lagging: { readonly node: NodeId; readonly n: number; moves: number } | undefined;
  world.watch(["start"], (event) => {
    if (lagging === undefined || event.kind !== "start" || event.node !== world.leaderOf(event.group)) return;
    if (--lagging.moves > 0) return;
    const { node, n } = lagging;
    lagging = undefined;
    world.after(trimTime, () => {
      if (inject(world, "lagging", node, n)) world.struck();
    });
  });
  world.repeat(name, every, (n) => {
    const at = { stream: `${name}.who`, key: n };
    const value = world.decide({ kind: name, key: `${name}#${n}`, prepares: true }, () => {
      const variant = pick(world, { stream: `${name}.how`, key: n }, variants);
      const node = (variant === "running" ? world.leader(at) : undefined) ?? pick(world, at, world.nodes);
      return node !== undefined && world.hasSnapshot(node) ? `${variant} ${node}` : undefined;
    });
    const [variant, which] = value?.split(" ") ?? [];
    const node = nodeNamed(world, which);
    if (node === undefined || variant === undefined) return;
    if (variant === "lagging") {
      if (!world.nodes.every((one) => world.isMember(one))) return;
      world.crash(node, { how: "kill", downFor: 3 * second });
      lagging = { node, n, moves: drawsOf(world, name, n)("moves", 1, 3) };
    } else if (inject(world, variant, node, n)) world.struck();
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
    // A start rightly fails if a file disappears between its listing and its opening.
    if (world.isUp(node) && !world.hasStarted(node)) return false;
    if (!world.corruptSnapshots(node, "on-node", value)) return false;
    for (const other of others.slice(0, 1)) crash(other, 3 * second);
    return true;
  }
  if (variant === "restarted") {
    crash(node, 500 * millisecond);
    return world.corruptSnapshots(node, "on-node", value);
  }
  if (!(variant === "lagging" ? others : world.nodes).every((one) => world.isMember(one))) return false;
  for (const one of variant === "others" ? others : world.nodes) crash(one, 500 * millisecond);
  return world.corruptSnapshots(node, "on-others", value);
}
