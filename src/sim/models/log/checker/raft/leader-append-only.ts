import type { AppendEvent, TraceEvent, TraceKind, TruncateEvent } from "../../../../../core/io/trace.ts";
import { ClusterChecker } from "../base.ts";

/**
 * A leader never overwrites or deletes entries in its log. It only appends entries of its own term.
 * Source: Raft §5.3, figure 3 "Leader Append-Only".
 */
export class LeaderAppendOnly extends ClusterChecker {
  readonly name = "leader-append-only";
  readonly kinds: readonly TraceKind[] = ["append", "truncate"];

  onEvent(event: TraceEvent): void {
    if (event.kind === "append") this.onAppend(event);
    else if (event.kind === "truncate") this.onTruncate(event);
  }

  private onAppend(event: AppendEvent): void {
    const member = this.model.of(event);
    const last = event.entries[event.entries.length - 1];
    const first = event.entries[0];
    if (member.role !== "leader" || last === undefined || first === undefined) return;
    if (first.term === member.term && last.term === member.term) return;
    this.failSafety(
      `the leader ${event.node} of term ${member.term} appended an entry of term ${first.term === member.term ? last.term : first.term}`,
      `A leader creates entries in its own term only; these are ${first.index} to ${last.index} of ${event.group}.`,
    );
  }

  private onTruncate(event: TruncateEvent): void {
    const member = this.model.of(event);
    if (member.role !== "leader") return;
    this.failSafety(
      `the leader ${event.node} of term ${member.term} truncated its own log from index ${event.from}`,
      `Its log in ${event.group} now ends at ${member.lastIndex}.`,
    );
  }
}
