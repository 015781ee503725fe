import type { GroupId } from "../../../../core/base/brand.ts";
import type { TraceEvent, TraceKind } from "../../../../core/io/trace.ts";
import type { Checker, Report } from "../../../engine/checker.ts";

/** A group uses no more terms than its conditions explain, and with none allowed it keeps its leader. */
export class StableLeaders implements Checker {
  readonly name = "stable-leader";
  readonly kinds: readonly TraceKind[] = ["role"];
  private readonly report: Report;
  private readonly terms = new Map<GroupId, number>();
  private readonly limits = new Map<GroupId, { readonly term: number; readonly why: string }>();

  constructor(report: Report) {
    this.report = report;
  }

  allow(group: GroupId, elections: number, conditions: string): void {
    const why = `At most ${elections} elections are expected: ${conditions}.`;
    this.limits.set(group, { term: (this.terms.get(group) ?? 0) + elections, why });
  }

  onEvent(event: TraceEvent): void {
    if (event.kind !== "role" || event.role !== "candidate") return;
    const { group, node, term } = event;
    this.terms.set(group, Math.max(term, this.terms.get(group) ?? 0));
    const limit = this.limits.get(group);
    if (limit === undefined || term <= limit.term) return;
    const message = `${node} campaigns in term ${term} of ${group}`;
    this.report.fail({ checker: this.name, kind: "liveness", message, explanation: limit.why });
  }
}
