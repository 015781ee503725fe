import type { GroupId, NodeId } from "../../../../core/base/brand.ts";
import type { MembersChange } from "../../../../core/raft/members.ts";
import type { FaultControls } from "../../../faults/fault-controls.ts";
import { type Every, pick } from "../../../faults/helpers.ts";

/**
 * Grows a group to all nodes and shrinks it back to its initial size, not always with the same members. The
 * leader may be removed, and a removed node may rejoin.
 * @param membersMin the initial number of members. Default: all nodes.
 */
export function changeMembers(
  world: FaultControls,
  every: Every,
  { membersMin = world.nodes.length }: { readonly membersMin?: number },
): void {
  const name = "changeMembers";
  const { nodes } = world;
  const members = new Map<GroupId, readonly NodeId[]>();
  const growing = new Map<GroupId, boolean>();
  /** Requested changes that are not known to have completed. They are retried before any other change. */
  const pending = new Map<GroupId, string>();
  const busy = new Set<GroupId>();
  world.repeat(name, every, (n) => {
    const group = pick(world, { stream: `${name}.group`, key: n }, world.groups);
    if (group === undefined || busy.has(group)) return;
    const now = members.get(group) ?? nodes.slice(0, membersMin);
    if (now.length === nodes.length) growing.set(group, false);
    else if (now.length <= membersMin) growing.set(group, true);
    const value = world.decide({ kind: name, key: `${name}#${n}` }, () => {
      const again = pending.get(group);
      if (again !== undefined) return again;
      const grows = growing.get(group) === true;
      const others = nodes.filter((one) => now.includes(one) !== grows);
      const node = pick(world, { stream: `${name}.who`, key: n }, others);
      return node === undefined ? undefined : `${grows ? "add" : "remove"} ${node}`;
    });
    const [kind, which] = value?.split(" ") ?? [];
    const node = nodes.find((one) => one === which);
    if (value === undefined || node === undefined) return;
    pending.set(group, value);
    busy.add(group);
    const change: MembersChange =
      kind === "add" ? { kind: "add", node, address: world.addressOf(node) } : { kind: "remove", node };
    world.changeMembers(group, change, (known) => {
      busy.delete(group);
      if (known === undefined) return;
      pending.delete(group);
      members.set(group, known);
    });
  });
}
