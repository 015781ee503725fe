import type { GroupId, NodeId } from "../../../../../core/base/brand.ts";
import type { RoleEvent, TraceEvent, TraceKind, VoteEvent } from "../../../../../core/io/trace.ts";
import { duplicateProcessFaults } from "../../../../faults/fault-controls.ts";
import { ClusterChecker } from "../base.ts";
import type { Member } from "../model/cluster-model.ts";

/** The leader and the votes of one term of one group. */
interface Ballot {
  leader: NodeId | "";
  /** Each vote, with the voter's directory. The vote-durability checker reports double votes. */
  readonly votes: { readonly voter: Member; readonly directory: string; readonly candidate: NodeId }[];
}

/**
 * Each term has at most one leader, over the whole run. That leader has the votes of a majority of the latest
 * voter list in its log.
 * Source: Raft §5.2, figure 3 "Election Safety".
 */
export class ElectionSafety extends ClusterChecker {
  readonly name = "election-safety";
  readonly kinds: readonly TraceKind[] = ["vote", "role", "fault"];
  private readonly ballots = new Map<GroupId, Map<number, Ballot>>();
  /** Nodes that have had a duplicate process, which may hold the vote and whose votes are not traced. */
  private readonly duplicated = new Set<NodeId | "">();

  onEvent(event: TraceEvent): void {
    if (event.kind === "vote") this.onVote(event);
    else if (event.kind === "role" && event.role === "leader") this.onLeader(event);
    else if (event.kind === "fault" && event.fault === duplicateProcessFaults.begins)
      this.duplicated.add(event.node);
  }

  private onVote(event: VoteEvent): void {
    const { votes } = this.ballot(event.group, event.term);
    const voter = this.model.of(event);
    const { directory } = voter;
    if (votes.some((vote) => vote.voter === voter && vote.directory === directory)) return;
    votes.push({ voter, directory, candidate: event.candidate });
  }

  private onLeader(event: RoleEvent): void {
    const ballot = this.ballot(event.group, event.term);
    if (ballot.leader !== "" && ballot.leader !== event.node) {
      this.failSafety(
        `term ${event.term} of ${event.group} has two leaders: ${ballot.leader} and ${event.node}`,
        `${ballot.leader} became leader of term ${event.term} first, and ${event.node} after it. ${this.describe(ballot)}`,
      );
      return;
    }
    ballot.leader = event.node;
    const leader = this.model.of(event);
    const [list] = leader.group.lists.in(leader);
    const { votes: voters = [], majority = 0 } = list ?? {};
    const votes = voters.filter(({ member, directory }) => {
      const describe = ballot.votes.find((one) => one.voter === member && one.directory === directory);
      return describe === undefined ? this.duplicated.has(member.node) : describe.candidate === event.node;
    }).length;
    if (votes < majority) {
      this.failSafety(
        `${event.node} leads term ${event.term} of ${event.group} without a majority`,
        `${votes} of the ${majority} votes that it needs were granted. ${this.describe(ballot)}`,
      );
    }
  }

  private describe(ballot: Ballot): string {
    const votes = ballot.votes.map(({ voter, candidate }) => `${voter.node} for ${candidate}`);
    return `Votes granted in the term: ${votes.length === 0 ? "none" : votes.join(", ")}.`;
  }

  private ballot(group: GroupId, term: number): Ballot {
    const terms = this.ballots.get(group) ?? new Map<number, Ballot>();
    const ballot: Ballot = terms.get(term) ?? { leader: "", votes: [] };
    this.ballots.set(group, terms);
    terms.set(term, ballot);
    return ballot;
  }
}
