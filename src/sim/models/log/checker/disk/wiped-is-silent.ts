import type { TraceEvent, TraceKind } from "../../../../../core/io/trace.ts";
import { ClusterChecker } from "../base.ts";
import type { Member } from "../model/cluster-model.ts";

/**
 * A vote belongs to a directory. A directory that replaced another, or that the log no longer lists, never
 * campaigns, leads or reports itself as a member until the latest list in its own log gives it the vote. It
 * votes only once a log contains a membership entry. Before that, its vote would be mistaken for that of the
 * lost directory, which may have voted differently. An observer is a member without a vote.
 */
export class WipedIsSilent extends ClusterChecker {
  readonly name = "wiped-is-silent";
  readonly kinds: readonly TraceKind[] = ["vote", "role", "recovered", "standing"];

  onEvent(event: TraceEvent): void {
    if (event.kind === "vote") {
      const voter = this.model.of(event);
      const candidate = voter.group.member(event.candidate);
      if ([voter, candidate].some((member) => voter.group.lists.isNamedIn(member))) return;
      this.requireVote(voter, `voted for ${event.candidate} in term ${event.term}`);
    } else if (event.kind === "role") {
      if (event.role === "candidate" || event.role === "leader")
        this.requireVote(this.model.of(event), `became ${event.role} of term ${event.term}`);
    } else if (event.kind === "recovered" || event.kind === "standing") {
      const member = this.model.of(event);
      if (event.standing === "member" && !member.group.observers.includes(member.node))
        this.requireVote(member, "reports itself as a member");
    }
  }

  private requireVote(member: Member, action: string): void {
    const { node, group } = member;
    if (group.lists.hasVote(member)) return;
    this.failSafety(
      `${node} ${action} of ${group.group}, but its directory has no vote`,
      "The vote belonged to another directory, which may have voted differently in that term or acknowledged entries that this one lacks.",
    );
  }
}
