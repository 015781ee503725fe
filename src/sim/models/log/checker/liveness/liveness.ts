import type { GroupId } from "../../../../../core/base/brand.ts";
import { type Micros, second } from "../../../../../core/base/units.ts";
import type { TraceEvent, TraceKind } from "../../../../../core/io/trace.ts";
import type { Report, Topology } from "../../../../engine/checker.ts";
import { type History, operationsSince } from "../../../../engine/history.ts";
import { ClusterChecker } from "../base.ts";
import type { ClusterModel, Member } from "../model/cluster-model.ts";

/** The time limit for a healed group to acknowledge an append that was invoked after healing. */
export const progressWithin: Micros = 10 * second;

/**
 * Every group makes progress within `progressWithin` of healing: it acknowledges an append that was invoked
 * after healing. The runner calls `healed`, keeps the workload running, polls `progressed` and calls
 * `overdue` at the deadline.
 */
export class Liveness extends ClusterChecker {
  readonly name = "liveness";
  readonly kinds: readonly TraceKind[] = ["fault", "role"];
  private readonly topology: Topology;
  private healedAt: Micros = Number.POSITIVE_INFINITY;
  private readonly down = new Set<string>();
  private readonly lastRole = new Map<Member, string>();

  constructor(report: Report, model: ClusterModel, topology: Topology) {
    super(report, model);
    this.topology = topology;
  }

  onEvent(event: TraceEvent, at: Micros): void {
    if (event.kind === "role") {
      this.lastRole.set(this.model.of(event), `${event.role} (${event.reason}, at ${at} us)`);
    } else if (event.kind === "fault") {
      if (event.fault === "crash" || event.fault === "pause") this.down.add(event.node);
      else if (event.fault === "restart" || event.fault === "resume") this.down.delete(event.node);
    }
  }

  /** All faults have ended. */
  healed(at: Micros): void {
    this.healedAt = at;
  }

  /** @returns whether every group has acknowledged an append that was invoked after the healing. */
  progressed(histories: readonly History[]): boolean {
    return this.topology.groups.every((group) => this.groupProgressed(group, histories));
  }

  /** The deadline has passed. Reports the first group without progress, with the state of each member. */
  overdue(at: Micros, histories: readonly History[]): void {
    const stuck = this.topology.groups.find((group) => !this.groupProgressed(group, histories));
    if (stuck === undefined) return;
    const members = this.model.group(stuck).members.map((member) => this.describe(member));
    this.failLiveness(
      `no append to ${stuck} was acknowledged within ${(at - this.healedAt) / second} s of healing`,
      `At ${at} us: ${members.join("; ")}.`,
    );
  }

  private groupProgressed(group: GroupId, histories: readonly History[]): boolean {
    for (const history of histories) {
      if (history.group !== group) continue;
      for (const { kind, outcome } of operationsSince(history, this.healedAt))
        if (kind === "append" && outcome === "ok") return true;
    }
    return false;
  }

  private describe(member: Member): string {
    if (this.down.has(member.node)) return `${member.node} is down`;
    return (
      `${member.node} (${member.state}) in term ${member.term}: ${this.lastRole.get(member) ?? "no role yet"}, ` +
      `log to ${member.lastIndex}, synced to ${member.syncedIndex}, committed to ${member.commitIndex}`
    );
  }
}
