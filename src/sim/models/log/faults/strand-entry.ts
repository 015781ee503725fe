import type { GroupId, NodeId } from "../../../../core/base/brand.ts";
import { type Micros, millisecond, second } from "../../../../core/base/units.ts";
import { changeOf } from "../../../../core/commitlog/group-entry.ts";
import type { FaultControls } from "../../../faults/fault-controls.ts";
import { drawsOf, durationOf, type Every, isolate, nodeNamed } from "../../../faults/helpers.ts";

const name = "strand-entry";
/** Long enough for an election. The longest lets retention overtake the isolated node. */
const isolatedMin: Micros = 600 * millisecond;
const isolatedMax: Micros = 2 * second;
const burstInterval: Micros = 200 * millisecond;
const catchUpSpan: Micros = 500 * millisecond;

/**
 * Isolates a leader as it appends an entry of its own: a membership, a snapshot marker, a new start or a format. Its
 * successor overwrites that entry, or replaces the whole log with a snapshot. Then the same process leads again, with
 * whatever the abandoned entry has left in its memory.
 * The interval applies to each kind of entry. Only odd seeds have this fault.
 */
export function strandEntry(world: FaultControls, every: Every): void {
  const restsUntil = new Map<string, Micros>();
  let busyUntil: Micros = 0;
  let seen = 0;
  world.watch(["append"], (event) => {
    if (event.kind !== "append" || event.node !== world.leaderOf(event.group)) return;
    const entry = event.entries.find(({ kind }) => kind === "configuration");
    if (entry === undefined) return;
    const kind = changeOf(entry)?.kind ?? "members";
    const n = seen++;
    const draw = drawsOf(world, name, n);
    const isResting = world.now() < Math.max(busyUntil, restsUntil.get(kind) ?? 0);
    const chosen = world.decide({ kind: name, key: `${name}#${n}` }, () =>
      world.seed % 2 === 1 && !isResting && draw("skips", 0, 1) === 0 ? event.node : undefined,
    );
    const leader = nodeNamed(world, chosen);
    if (leader === undefined) return;
    const span = draw("for", isolatedMin, isolatedMax);
    busyUntil = world.now() + span + 4 * catchUpSpan;
    restsUntil.set(kind, world.now() + durationOf(world, `${name}.rest`, n, every));
    strand(world, event.group, leader, span);
  });
}

function strand(world: FaultControls, group: GroupId, leader: NodeId, span: Micros): void {
  const heal = isolate(world, leader);
  for (let delay = isolatedMin; delay < span; delay += burstInterval)
    world.after(delay, () => world.burst("appends"));
  world.after(span, heal);
  world.after(span + catchUpSpan, () => world.transferLeadership(group, leader));
}
