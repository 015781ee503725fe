import type { NodeId } from "../../../core/base/brand.ts";
import { millisecond } from "../../../core/base/units.ts";
import type { FaultControls } from "../fault-controls.ts";
import { type CorruptionKind, corruptionKinds } from "../fault-controls.ts";
import { type Every, nodeNamed, pick, within } from "../helpers.ts";

/**
 * `headers` is doubled: when several batches at a term change are corrupt, a node must not guess their terms.
 */
const kinds: readonly CorruptionKind[] = ["headers", "headers", "header", "record", "body", "sector", "slot"];
/** The node restarts either before or after the others have moved far ahead. */
const soonMax = 60 * millisecond;
const lateMax = 2_000 * millisecond;
/** Within this time, while the node repairs its log, the leader or the node itself may crash. */
const repairingMax = 150 * millisecond;
const turnsMax = 16;

/**
 * Corrupts part of a node's log, usually near the end. Usually the node crashes at the same time, so that
 * recovery finds the corruption. Sometimes the leader or the node crashes again during the repair.
 */
export function corruptLog(world: FaultControls, every: Every): void {
  const name = "rot";
  world.repeat(name, every, (n) => {
    const value = world.decide({ kind: name, key: `${name}#${n}`, prepares: true }, () => {
      const allowed = world.machines.filter((node) => world.mayHarm(node));
      const randomNode = pick(world, { stream: `${name}.who`, key: n }, allowed);
      const leader = world.leader({ stream: name, key: n });
      const targetsLeader =
        leader !== undefined && allowed.includes(leader) && world.draw(`${name}.leader`, n) % 3 === 0;
      const node = targetsLeader ? leader : randomNode;
      if (node === undefined) return undefined;
      return `${node} ${pick(world, { stream: `${name}.kind`, key: n }, kinds)} ${world.draw(`${name}.where`, n)}`;
    });
    const [who, what, where] = value?.split(" ") ?? [];
    const node = nodeNamed(world, who);
    const kind = corruptionKinds.find((one) => one === what);
    if (node === undefined || kind === undefined) return;
    inject(world, { node, kind, where: Number(where) >>> 0, n });
  });
}

function inject(
  world: FaultControls,
  {
    node,
    kind,
    where,
    n,
  }: { readonly node: NodeId; readonly kind: CorruptionKind; readonly where: number; readonly n: number },
): void {
  const draw = (what: string, low: number, high: number): number =>
    within(world, { stream: `rot.${what}`, key: n }, { low, high });
  const then = draw("then", 0, 7);
  // Corrupt cold data on a running node. A read or the next restart finds it.
  if (then < 2) {
    if (world.damage(node, kind, where)) world.struck();
    return;
  }
  const how = draw("how", 0, 1) === 0 ? "kill" : "power";
  const downFor = draw("down", 0, draw("late", 0, 2) === 0 ? lateMax : soonMax);
  world.crash(node, { how });
  if (world.damage(node, kind, where)) world.struck();
  world.after(downFor, () => {
    world.restart(node);
    const repairing = draw("mending", 0, repairingMax);
    if (then === 3 || then === 4)
      world.after(repairing, () => crashAgain(world, world.leader({ stream: "rot.again", key: n }), n));
    if (then === 5) world.after(repairing, () => crashAgain(world, node, n));
  });
}

function crashAgain(world: FaultControls, node: NodeId | undefined, n: number): void {
  if (node === undefined || !world.isUp(node)) return;
  const afterTurns = within(world, { stream: "rot.turns", key: n }, { low: 0, high: turnsMax });
  const how = world.draw("rot.again", n) % 2 === 0 ? "kill" : "power";
  const downFor = within(world, { stream: "rot.again.down", key: n }, { low: 0, high: lateMax });
  world.crash(node, { how, afterTurns, downFor });
}
