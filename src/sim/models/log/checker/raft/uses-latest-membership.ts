import type { TraceEvent, TraceKind } from "../../../../../core/io/trace.ts";
import { ClusterChecker } from "../base.ts";
import { forgetNode, type Member } from "../model/cluster-model.ts";

/**
 * A node always uses the latest membership in its own log, committed or not. If that entry is truncated, the
 * previous membership applies again. A node with a corrupt log may not see the latest membership: it neither
 * votes nor leads, and must use it once the log is repaired. Source: dissertation §4.1.
 */
export class UsesLatestMembership extends ClusterChecker {
  readonly name = "uses-latest-membership";
  readonly kinds: readonly TraceKind[] = ["members", "role", "commit", "fault", "recovered", "standing"];
  /** The index of the membership entry that each member reports using. */
  private readonly reported = new Map<Member, number>();
  private readonly corrupt = new Set<Member>();

  onEvent(event: TraceEvent): void {
    if (event.kind === "fault") {
      if (event.fault === "crash") forgetNode(this.reported, event.node);
    } else if (event.kind === "recovered" || event.kind === "standing") {
      if (event.standing === "damaged") this.corrupt.add(this.model.of(event));
      // A corrupt node whose disk then fails has not been repaired.
      else if (event.standing !== "failed") this.corrupt.delete(this.model.of(event));
    } else if (event.kind === "members") this.reported.set(this.model.of(event), event.index);
    else if (event.kind === "role" || event.kind === "commit") this.check(this.model.of(event));
  }

  private check(member: Member): void {
    if (this.corrupt.has(member)) return;
    const used = this.reported.get(member) ?? -1;
    const latest = member.group.lists.in(member)[0]?.index ?? -1;
    if (used === latest) return;
    const describe = (index: number): string => (index === -1 ? "the configuration" : `index ${index}`);
    this.failSafety(
      `${member.node} does not use the latest membership of ${member.group.group} in its log`,
      `It uses the membership from ${describe(used)}, but the latest is from ${describe(latest)}.`,
    );
  }
}
