import type { NodeId } from "../../../core/base/brand.ts";
import { millisecond, second } from "../../../core/base/units.ts";
import type { FaultControls } from "../fault-controls.ts";
import { drawsOf, type Every, nodeNamed, pick } from "../helpers.ts";

const name = "reuse-addresses";

/**
 * Servers restart at other addresses, as pods do, while caches and registrations still hold the former ones:
 * - `swap`: two servers of one kind restart, each at the other's address.
 * - `rotate`: all servers of one kind restart, each at the next one's address.
 * - `reuse`: one stays down, and the other restarts at its address.
 * - `foreign`: one stays down, and a server of another cluster gets its address.
 */
export function reuseAddresses(world: FaultControls, every: Every): void {
  let busyUntil = 0;
  world.repeat(name, every, (n) => {
    if (world.now() <= busyUntil) return;
    const at = (what: string) => ({ stream: `${name}.${what}`, key: n });
    const value = world.decide({ kind: name, key: `${name}#${n}` }, () => {
      const servers = world.machines.filter((node) => world.addressTakers(node).length > 0);
      const node = pick(world, at("who"), servers);
      if (node === undefined) return undefined;
      const sibling = pick(world, at("taker"), siblingsOf(world, node));
      const ways = sibling === undefined ? [] : [`swap ${sibling}`, `reuse ${sibling}`, "rotate"];
      if (world.addressTakers(node).includes("foreign")) ways.push("foreign", "foreign", "foreign");
      return `${node} ${pick(world, at("how"), ways)}`;
    });
    const [who, how, other] = value?.split(" ") ?? [];
    const [node, taker] = [nodeNamed(world, who), nodeNamed(world, other)];
    if (node === undefined) return;
    const draw = drawsOf(world, name, n);
    const lasting = draw("lasting", second, 4 * second);
    const downFor = draw("down", 10 * millisecond, 300 * millisecond);
    busyUntil = world.now() + lasting;
    if (how === "reuse" || how === "foreign") {
      world.crash(node, { how: "kill", downFor: lasting });
      if (taker !== undefined) world.crash(taker, { how: "kill", downFor });
      return world.reassignAddress(node, taker ?? "foreign", lasting);
    }
    const ring = [node, ...(taker === undefined ? siblingsOf(world, node) : [taker])];
    for (const [position, member] of ring.entries()) {
      world.crash(member, { how: "kill", downFor });
      world.reassignAddress(member, ring[position + 1] ?? node, lasting);
    }
  });
}

function siblingsOf(world: FaultControls, node: NodeId): readonly NodeId[] {
  return world.addressTakers(node).filter((taker): taker is NodeId => taker !== "foreign");
}
