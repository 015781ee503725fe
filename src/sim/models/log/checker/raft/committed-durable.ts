import type {
  CommitEvent,
  MatchEvent,
  RecoveredEvent,
  TraceEvent,
  TraceKind,
} from "../../../../../core/io/trace.ts";
import { ClusterChecker } from "../base.ts";
import type { Member } from "../model/cluster-model.ts";

/**
 * Committed entries are synced on a quorum, and acknowledged entries survive a restart.
 * - When a leader commits an entry of its own term, a majority has synced exactly that entry. Entries of
 *   earlier terms commit with it (Raft §5.4.2).
 * - A node acknowledges only entries that it has synced.
 * - After a restart, a node still has everything that it acknowledged and did not truncate, or knows which
 *   part is unreadable.
 */
export class CommittedDurable extends ClusterChecker {
  readonly name = "committed-durable-on-quorum";
  readonly kinds: readonly TraceKind[] = ["commit", "match", "recovered"];

  onEvent(event: TraceEvent): void {
    if (event.kind === "commit") {
      if (event.leader) this.onCommit(event);
    } else if (event.kind === "match") this.onMatch(event);
    else if (event.kind === "recovered") this.onRecovered(event);
  }

  private onCommit(event: CommitEvent): void {
    const { group, terms } = this.model.of(event);
    const term = terms[event.index];
    if (term !== event.term) {
      this.failSafety(
        `the leader ${event.node} of term ${event.term} committed by counting an entry of term ${term}`,
        `Index ${event.index} of ${event.group} is not from the leader's own term; such entries commit only together with a later one that is.`,
      );
      return;
    }
    // Entries that a node received after a wipe do not count for its former directory.
    const lacking = group.lists
      .inForce(this.model.of(event))
      .map(({ votes, majority }) => {
        const holders = votes.filter(({ member, directory }) =>
          member.countsFor(event.index, term, directory),
        );
        return { voters: votes.length, majority, holders: holders.length };
      })
      .find(({ holders, majority }) => holders < majority);
    if (lacking === undefined) return;
    const { holders, voters, majority } = lacking;
    const states = group.members.map((member) =>
      member.terms[event.index] === term
        ? `${member.node} holds it and has synced up to ${member.syncedIndex}`
        : `${member.node} does not hold it`,
    );
    this.failSafety(
      `${event.node} committed index ${event.index} of ${event.group}, synced on ${holders} of ${voters} voters`,
      `A majority is ${majority}. The entry is of term ${term}: ${states.join("; ")}.`,
    );
  }

  private onMatch(event: MatchEvent): void {
    const member = this.model.of(event);
    if (event.index <= member.syncedIndex) return;
    this.failSafety(
      `${event.node} acknowledged index ${event.index} of ${event.group} before syncing it`,
      `Its disk has synced up to ${member.syncedIndex}; its log ends at ${member.lastIndex}.`,
    );
  }

  private onRecovered(event: RecoveredEvent): void {
    const member = this.model.of(event);
    if (member.requiredIndex < 0) return;
    if (member.holds(member.requiredIndex, member.requiredTerm)) return;
    // The snapshot holds the committed entries up to that index, and its other acknowledgements no longer
    // count.
    if (member.requiredIndex <= (event.restoredIndex ?? -1) || this.isContradicted(event, member)) return;
    const has = member.termAt(member.requiredIndex);
    this.failSafety(
      `${event.node} lost entries of ${event.group} that it had reported as durable`,
      `It had acknowledged everything up to index ${member.requiredIndex} (term ${member.requiredTerm}); after the restart its log ${has === -1 ? `ends at ${event.lastIndex}` : `has term ${has} there`}${event.standing === "wiped" ? ", and it considers its directory empty" : ""}.`,
    );
  }

  /**
   * Whether the node recovered from a snapshot that conflicts with its log, having fetched it before it
   * stopped. The snapshot is committed, so the entries after the conflict were not.
   */
  private isContradicted({ restoredIndex, lastIndex, lastTerm }: RecoveredEvent, member: Member): boolean {
    if (restoredIndex === undefined || restoredIndex !== lastIndex) return false;
    let term = member.requiredTerm;
    for (let index = member.requiredIndex; index > restoredIndex; index--)
      term = member.group.entries.previousTermAt(index, term);
    return term !== lastTerm;
  }
}
