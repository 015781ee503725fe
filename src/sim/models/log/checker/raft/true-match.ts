import type { MatchEvent, TraceEvent, TraceKind } from "../../../../../core/io/trace.ts";
import { ClusterChecker } from "../base.ts";

/**
 * A node that acknowledges an index to the leader of a term has that leader's log up to that index, whether
 * or not the acknowledgement leads to a commit. Source: Raft §5.3; equal terms at one index imply equal logs
 * up to it.
 */
export class TrueMatch extends ClusterChecker {
  readonly name = "true-match";
  readonly kinds: readonly TraceKind[] = ["match"];

  onEvent(event: TraceEvent): void {
    if (event.kind === "match" && event.index >= 0) this.onMatch(event);
  }

  private onMatch(event: MatchEvent): void {
    const member = this.model.of(event);
    const { index, term } = event;
    // A former leader's log may have changed since, so compare only with a current one.
    const leader = member.group.members.find((one) => one.role === "leader" && one.term === term);
    if (leader === undefined || leader === member || leader.termAt(index) === member.termAt(index)) return;
    this.failSafety(
      `${event.node} acknowledged index ${index} of ${event.group} to ${leader.node}, whose log differs there`,
      `In term ${term}; its entry is of term ${member.termAt(index)}, the leader's of term ${leader.termAt(index)} (-1 for none).`,
    );
  }
}
