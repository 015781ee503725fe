import type { NodeId } from "../../../../core/base/brand.ts";
import { millisecond, second } from "../../../../core/base/units.ts";
import type { GroupStatus } from "../../../../core/node/status.ts";
import { describeEntries, firstAndLast } from "../../../../core/storage/entry-range.ts";
import type { Report } from "../../../engine/checker.ts";
import type { FaultControls } from "../../../faults/fault-controls.ts";
import { drawsOf, type Every, nodeNamed, pick } from "../../../faults/helpers.ts";
import type { Cluster } from "../cluster.ts";

const name = "replace-disks";
/** Longer than a leader waits for a base snapshot. Without appends, retention cannot make a gap obsolete. */
const clientPause = 6 * second;

/**
 * An operator replaces disks one at a time, whenever every member reports that it is a complete copy. Often the base
 * snapshots are corrupt, so that the new disk starts from a later one. A report that the disks contradict is a violation.
 */
export function replaceDisks(world: FaultControls, every: Every, cluster: Cluster, report: Report): void {
  world.repeat(name, every, (n) => {
    if (!world.groups.every((group) => isHealthy(world.nodes.map((node) => cluster.statusOf(node, group)))))
      return;
    const indexed = world.nodes.map((node) => cluster.serviceOf(node).isIndexed?.());
    if (indexed.includes(false)) return;
    for (const node of world.nodes)
      for (const group of world.groups) {
        const gaps = cluster.copies.gaps(node, group, "count").map(firstAndLast);
        if (gaps.length === 0) continue;
        const message = `${node} reports that it is a complete copy of ${group}, but is not`;
        const explanation = `Its disk lacks ${describeEntries(gaps)}. The operator would now replace another disk.`;
        return report.fail({ checker: "retained-entries", kind: "safety", message, explanation });
      }
    const value = world.decide({ kind: name, key: `${name}#${n}`, prepares: true }, () =>
      pick(world, { stream: `${name}.who`, key: n }, world.nodes),
    );
    const node = nodeNamed(world, value);
    if (node !== undefined && world.mayHarm(node)) replace(world, node, n, indexed.includes(true));
  });
}

/** The conditions under which `quorumlog status` calls a group healthy. */
function isHealthy(statuses: readonly (GroupStatus | undefined)[]): boolean {
  const leader = statuses.find((status) => status?.role === "leader");
  return statuses.every(
    (status) =>
      leader !== undefined &&
      status?.standing === "member" &&
      status.leader === leader.id &&
      Math.min(status.appliedIndex, status.durableIndex) >= leader.commitIndex &&
      status.missing.length === 0,
  );
}

/** @param needsBase a new disk cannot be indexed without a base snapshot, so none is corrupted. */
function replace(world: FaultControls, node: NodeId, n: number, needsBase: boolean): void {
  const draw = drawsOf(world, name, n);
  world.crash(node, { how: "power" });
  if (!world.wipe(node)) return world.restart(node);
  world.struck();
  if (!needsBase && draw("corrupt", 0, 3) > 0) {
    world.pauseClients(clientPause);
    for (const other of world.nodes)
      if (world.hasStarted(other)) world.corruptSnapshots(other, "older", world.draw(`${name}.${other}`, n));
  }
  world.after(draw("down", 10 * millisecond, 500 * millisecond), () => world.restart(node));
}
