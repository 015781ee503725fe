import type { GroupId, NodeId } from "../../../core/base/brand.ts";
import { type Micros, second } from "../../../core/base/units.ts";
import type { TraceEvent, TraceKind } from "../../../core/io/trace.ts";
import { membersOf } from "../../../core/raft/members.ts";
import type { Machine } from "../../engine/machines.ts";
import { duplicateProcessFaults } from "../../faults/fault-controls.ts";
import type { FaultSettings } from "../../faults/settings.ts";
import type { TraceReader } from "../../world/trace-sink.ts";
import type { World } from "../../world/world.ts";
import { DuplicateProcess } from "./duplicate-process.ts";

/** A leader may consider a process alive for this long after it has stopped. */
const believedFor: Micros = 4 * second;

/** The operations that are needed on the run's original machines. */
export interface FirstProcesses {
  of(node: NodeId): Machine;
  /** Cuts the machine's power. */
  crash(node: NodeId): void;
  start(node: NodeId): void;
}

/** Manages the nodes whose id two processes use at the same time. */
export class DuplicateProcesses implements TraceReader {
  readonly kinds: readonly TraceKind[] = ["append"];
  private readonly world: World<FaultSettings>;
  private readonly firsts: FirstProcesses;
  private readonly running = new Map<NodeId, DuplicateProcess>();
  /** Stopped duplicates whose disks are not in use. */
  private readonly stopped = new Set<DuplicateProcess>();
  /** The latest membership that any leader has proposed, by group. */
  private readonly proposed = new Map<GroupId, { readonly term: number; readonly index: number }>();
  /** When each node's last duplicate stopped. */
  private readonly endedAt = new Map<NodeId, Micros>();
  private count = 0;

  constructor(world: World<FaultSettings>, firsts: FirstProcesses) {
    this.world = world;
    this.firsts = firsts;
    world.trace.add(this);
  }

  /**
   * While both run, the checkers treat the first process as the node. A leader that has not heard from it for
   * long enough legitimately gives the vote to the duplicate's directory. That directory is the node from
   * then on, even if its process has just stopped.
   */
  onEvent(event: TraceEvent): void {
    if (event.kind !== "append") return;
    for (const entry of event.entries) {
      if (entry.kind !== "configuration") continue;
      const { index, term } = entry;
      const last = this.proposed.get(event.group) ?? { term: 0, index: -1 };
      // Followers append it later.
      if (term < last.term || (term === last.term && index <= last.index)) continue;
      const members = membersOf(entry);
      if (members === undefined) continue;
      this.proposed.set(event.group, { term, index });
      for (const { node, directory } of members) this.switchToDuplicate(node, directory);
    }
  }

  private switchToDuplicate(node: NodeId, directory: string): void {
    const chosen = [this.running.get(node), ...this.stopped].find((one) => one?.directories.has(directory));
    if (chosen === undefined) return;
    const { scheduler } = this.world;
    scheduler.call(scheduler.now, () => {
      if (this.running.get(node) === chosen) this.end(node, "first");
      else if (this.stopped.has(chosen)) this.replaceFirst(chosen);
    });
  }

  /** Whether a leader may revoke the node's vote because it hears the duplicate better, or heard it last. */
  mayLoseVote(node: NodeId): boolean {
    const ended = this.endedAt.get(node) ?? Number.NEGATIVE_INFINITY;
    return this.running.has(node) || this.world.scheduler.now - ended < believedFor;
  }

  /**
   * @param disk an empty disk, or the node's former one. @returns false if there is no such disk, or a
   * duplicate is already running.
   */
  begin(node: NodeId, disk: "empty" | "former", reachedBy: readonly NodeId[]): boolean {
    if (this.running.has(node)) return false;
    const first = this.firsts.of(node);
    this.count += 1;
    const other = new DuplicateProcess(this.world, first, this.count);
    if (disk === "former" && !other.disk.tree.takeFrom(first.disk.tree, "former")) return false;
    this.running.set(node, other);
    this.world.count(duplicateProcessFaults.begins);
    this.world.trace.fault(
      node,
      duplicateProcessFaults.begins,
      `${disk} disk, reached by ${reachedBy.join()}`,
    );
    other.start(reachedBy.map((one) => this.firsts.of(one).process));
    return true;
  }

  /** Permanently stops one of the two. If that is the first, the node continues on the duplicate's disk. */
  end(node: NodeId, who: "first" | "second"): void {
    const other = this.running.get(node);
    if (other === undefined) return;
    this.running.delete(node);
    other.end();
    this.stopped.add(other);
    this.endedAt.set(node, this.world.scheduler.now);
    this.world.trace.fault(node, duplicateProcessFaults.ends, `the ${who} one is gone`);
    if (who === "first") this.replaceFirst(other);
  }

  private replaceFirst(other: DuplicateProcess): void {
    const { node, disk } = other;
    this.stopped.delete(other);
    this.firsts.crash(node);
    this.world.trace.fault(node, "wipe", "the disk of the second process took its place");
    this.firsts.of(node).disk.tree.takeFrom(disk.tree, "present");
    this.firsts.start(node);
  }

  /** The faults have ended. */
  endAll(): void {
    for (const node of [...this.running.keys()]) this.end(node, "second");
  }
}
