import type { CommitEvent, TraceEvent, TraceKind } from "../../../../../core/io/trace.ts";
import { ClusterChecker } from "../base.ts";
import type { Member } from "../model/cluster-model.ts";
import type { Vote } from "../model/voter-lists.ts";

function innerMap<Outer, Key, Value>(maps: Map<Outer, Map<Key, Value>>, key: Outer): Map<Key, Value> {
  return maps.getOrInsertComputed(key, () => new Map());
}

/**
 * A leader commits only entries that a majority has acknowledged to it in its own term. Being on their disks
 * is not enough: a follower may hold entries that it cannot acknowledge, and truncate them later. Source:
 * Raft §5.3, §5.4.2.
 */
export class CommitsOnlyAcked extends ClusterChecker {
  readonly name = "commits-only-acked";
  readonly kinds: readonly TraceKind[] = ["match", "commit"];
  /**
   * The highest index that each member acknowledged, by directory and term. An acknowledgement may arrive after the
   * member has left that term.
   */
  private readonly acked = new Map<Member, Map<string, Map<number, number>>>();

  onEvent(event: TraceEvent): void {
    if (event.kind === "match") {
      const member = this.model.of(event);
      const terms = innerMap(innerMap(this.acked, member), member.directory);
      terms.set(event.term, Math.max(event.index, terms.get(event.term) ?? -1));
    } else if (event.kind === "commit" && event.leader) this.onCommit(event);
  }

  private onCommit(event: CommitEvent): void {
    const leader = this.model.of(event);
    const hasAcked = ({ member, directory }: Vote): boolean => {
      if (member === leader) return member.syncedIndex >= event.index;
      return (this.acked.get(member)?.get(directory)?.get(event.term) ?? -1) >= event.index;
    };
    const lacking = leader.group.lists
      .inForce(leader)
      .map(({ votes, majority }) => ({ votes, majority, by: votes.filter(hasAcked) }))
      .find(({ by, majority }) => by.length < majority);
    if (lacking === undefined) return;
    const { votes, majority, by } = lacking;
    const names = by.map(({ member }) => member.node).join(" and ") || "no node";
    this.failSafety(
      `${event.node} committed index ${event.index} of ${event.group}, which ${by.length} of ${votes.length} voters had acknowledged`,
      `In term ${event.term} it was acknowledged by ${names}; a majority is ${majority}.`,
    );
  }
}
