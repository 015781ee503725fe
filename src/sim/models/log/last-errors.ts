import { type Micros, millisecond } from "../../../core/base/units.ts";
import type { FaultSettings } from "../../faults/settings.ts";
import type { World } from "../../world/world.ts";
import type { Cluster } from "./cluster.ts";

/** Long enough for restarted nodes to reach their leader, and for it to read the entries that they lack. */
const outageDuration: Micros = 300 * millisecond;

/**
 * Fails all reads on running nodes for a moment after the faults end. Lagging nodes need entries that their
 * leader must load from disk. With no new appends to mask it, this exposes a leader that does not retry the
 * read.
 */
export function failLastReads(world: World<FaultSettings>, cluster: Cluster): void {
  const kind = "last-errors";
  const draw = (): string | undefined => (world.settings["nemesis.loadError"] > 0 ? "all" : undefined);
  if (world.decisions.decide({ kind, key: kind }, draw) === undefined) return;
  const disks = cluster.nodes.filter((node) => cluster.hasStarted(node)).map((node) => cluster.diskOf(node));
  for (const disk of disks) disk.readsFail = true;
  world.scheduler.call(world.scheduler.now + outageDuration, () => {
    for (const disk of disks) disk.readsFail = false;
  });
}
