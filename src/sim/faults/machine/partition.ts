import type { NodeId } from "../../../core/base/brand.ts";
import { majority } from "../../../core/base/quorum.ts";
import type { Cut, FaultControls } from "../fault-controls.ts";
import {
  defaultDuration,
  durationOf,
  type Every,
  nodeNamed,
  pick,
  type Span,
  shuffled,
  within,
} from "../helpers.ts";

/**
 * - `halves`: two sides that cannot communicate. One is a majority, if the group size allows.
 * - `old-leader`: the leader and a minority, against the rest.
 * - `one-way`: one node can receive but not send.
 * - `deaf`: one node can send but not receive.
 * - `ring`: each node reaches only its two neighbours in a random order, so no two nodes see the same set of
 *   peers.
 */
export type PartitionKind = "halves" | "old-leader" | "one-way" | "deaf" | "ring";

const partitionKinds: readonly PartitionKind[] = ["old-leader", "halves", "one-way", "deaf", "ring"];

/** Creates and heals partitions. They overlap if they last longer than the interval between them. */
export function partition(
  world: FaultControls,
  every: Every,
  {
    last = defaultDuration,
    kinds = partitionKinds,
  }: { readonly last?: Span; readonly kinds?: readonly PartitionKind[] },
): void {
  const name = "partition";
  world.repeat(name, every, (n) => {
    const value = world.decide({ kind: name, key: `${name}#${n}` }, () => {
      const kind = pick(world, { stream: `${name}.kind`, key: n }, kinds);
      return kind === undefined ? undefined : describe(world, kind, n);
    });
    if (value === undefined) return;
    const cuts = apply(world, value);
    const lasts = durationOf(world, name, n, last);
    world.after(lasts, () => {
      for (const cut of cuts) cut.heal();
    });
  });
}

/** The value of the decision: `halves n0,n1|n2`, `one-way n1|n0,n2`, `ring n2,n0,n1`. */
function describe(world: FaultControls, kind: PartitionKind, n: number): string {
  const order = shuffled(world, { stream: "partition", key: n }, world.machines);
  if (kind === "ring") return `ring ${order.join(",")}`;
  const leader = world.leader({ stream: "partition", key: n });
  const targetsLeader = kind === "old-leader" || world.draw("partition.aim", n) % 2 === 0;
  if (targetsLeader && leader !== undefined) {
    order.splice(order.indexOf(leader), 1);
    order.unshift(leader);
  }
  const minorityMax = order.length - majority(order.length);
  // Two nodes have no minority: each half is one node.
  const sideMax = Math.max(1, minorityMax);
  const single = kind === "one-way" || kind === "deaf";
  const side = single ? 1 : within(world, { stream: "partition.side", key: n }, { low: 1, high: sideMax });
  return `${kind} ${order.slice(0, side).join(",")}|${order.slice(side).join(",")}`;
}

function apply(world: FaultControls, value: string): Cut[] {
  const [kind, sides = ""] = value.split(" ");
  const [a = [], b = []] = sides.split("|").map((side) => named(world, side));
  if (kind === "one-way") return [world.cut(a, b)];
  if (kind === "deaf") return [world.cut(b, a)];
  if (kind !== "ring") return [world.cut(a, b), world.cut(b, a)];
  return a.flatMap((node, i) => {
    const far = a.filter((_, j) => {
      const distance = Math.abs(i - j);
      return distance > 1 && distance < a.length - 1;
    });
    return far.length === 0 ? [] : [world.cut([node], far)];
  });
}

function named(world: FaultControls, list: string): NodeId[] {
  return list.split(",").flatMap((name) => nodeNamed(world, name) ?? []);
}
