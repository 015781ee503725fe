import type { GroupId, NodeId } from "../../../../../core/base/brand.ts";
import type {
  CommitEvent,
  HardStateEvent,
  RecoveredEvent,
  TraceEvent,
  TraceKind,
  VoteEvent,
} from "../../../../../core/io/trace.ts";
import type { Report } from "../../../../engine/checker.ts";
import { ClusterChecker } from "../base.ts";
import type { ClusterModel, Member } from "../model/cluster-model.ts";
import type { Vote } from "../model/voter-lists.ts";

/** The term and vote that a node has exposed to others, across restarts, and those that it has synced. */
interface VoteState {
  term: number;
  /** The vote of `voteTerm`. */
  candidate: NodeId | "";
  voteTerm: number;
  durableTerm: number;
  durableVote: NodeId | "";
}

/**
 * A node votes at most once per term, even across crashes, and syncs its vote before sending it. After a
 * restart, its term and vote are not older than any that it exposed by voting, leading or syncing its hard
 * state. A leader's commit relies only on nodes that have saved its term.
 * Source: Raft §5.2 and figure 2, "persistent state ... updated on stable storage before responding to RPCs".
 */
export class VoteDurability extends ClusterChecker {
  readonly name = "vote-durability";
  readonly kinds: readonly TraceKind[] = ["vote", "hard-state", "role", "commit", "recovered"];
  private readonly state = new Map<Member, VoteState>();

  constructor(report: Report, model: ClusterModel) {
    super(report, model);
    for (const group of model.groups)
      for (const member of group.members) {
        this.state.set(member, { term: 0, candidate: "", voteTerm: 0, durableTerm: 0, durableVote: "" });
      }
  }

  onEvent(event: TraceEvent): void {
    switch (event.kind) {
      case "vote":
        this.onVote(event);
        break;
      case "hard-state":
        this.onHardState(event);
        break;
      case "role":
        if (event.role === "leader") this.assertTerm(this.of(event.node, event.group), event.term);
        break;
      case "commit":
        if (event.leader) this.onCommit(event);
        break;
      case "recovered":
        this.onRecovered(event);
        break;
      default:
        break;
    }
  }

  private of(node: NodeId, group: GroupId): VoteState {
    return this.state.get(this.model.group(group).member(node)) as VoteState;
  }

  private assertTerm(state: VoteState, term: number): void {
    if (term > state.term) state.term = term;
  }

  private onHardState({ node, group, term, votedFor }: HardStateEvent): void {
    const state = this.of(node, group);
    if (term < state.durableTerm) {
      this.failSafety(
        `${node} saved term ${term} of ${group} after it had saved term ${state.durableTerm}`,
        "Saves happen in order, and terms only increase.",
      );
      return;
    }
    state.durableTerm = term;
    state.durableVote = votedFor;
    this.assertTerm(state, term);
  }

  private onVote({ node, group, term, candidate }: VoteEvent): void {
    const state = this.of(node, group);
    if (term < state.voteTerm || (term === state.voteTerm && candidate !== state.candidate)) {
      this.failSafety(
        term < state.voteTerm
          ? `${node} voted in term ${term} of ${group} after it had voted in term ${state.voteTerm}`
          : `${node} voted twice in term ${term} of ${group}: for ${state.candidate} and for ${candidate}`,
        "A vote rules out any other in its term and in earlier terms, even across restarts.",
      );
      return;
    }
    if (term > state.durableTerm || (term === state.durableTerm && candidate !== state.durableVote)) {
      this.failSafety(
        `${node} voted for ${candidate} in term ${term} of ${group} before that was synced`,
        `Its disk has synced term ${state.durableTerm} with ${state.durableVote === "" ? "no vote" : `a vote for ${state.durableVote}`}; after a crash it could vote again.`,
      );
      return;
    }
    state.voteTerm = term;
    state.candidate = candidate;
    this.assertTerm(state, term);
  }

  /** Every node whose acknowledgement counts must have saved the term in which it acknowledged. */
  private onCommit({ node, group: id, term, index }: CommitEvent): void {
    const group = this.model.group(id);
    const hasSaved = ({ member, directory }: Vote): boolean => {
      if (!member.countsFor(index, term, directory)) return false;
      // A replaced directory's saved term is lost with the rest of it, but was saved when it acknowledged.
      return directory !== member.directory || (this.state.get(member)?.durableTerm ?? -1) >= term;
    };
    const lacking = group.lists
      .inForce(group.member(node))
      .map(({ votes, majority }) => ({ savers: votes.filter(hasSaved).length, majority }))
      .find(({ savers, majority }) => savers < majority);
    if (lacking === undefined) return;
    const { savers, majority } = lacking;
    this.failSafety(
      `${node} committed index ${index} of ${id} on acknowledgements in term ${term}, which only ${savers} of those nodes have saved`,
      `A majority is ${majority}; a node that acknowledges in an unsaved term may act in an older one after a crash.`,
    );
  }

  private onRecovered(event: RecoveredEvent): void {
    const state = this.of(event.node, event.group);
    const required = { ...state };
    state.durableTerm = event.term;
    state.durableVote = event.votedFor;
    if (this.model.of(event).excused) {
      state.term = event.term;
      state.voteTerm = event.votedFor === "" ? 0 : event.term;
      state.candidate = event.votedFor;
      return;
    }
    if (event.term < state.term) {
      this.failSafety(
        `${event.node} restarted with term ${event.term} in ${event.group} after it had acted in term ${state.term}`,
        "Term and vote must be synced before any message is sent in that term.",
      );
      return;
    }
    // A synced vote must be recovered even if its response was never sent.
    const candidate = event.term === required.voteTerm ? required.candidate : required.durableVote;
    const known = event.term === required.voteTerm || event.term === required.durableTerm;
    if (!known || candidate === "" || event.votedFor === candidate) return;
    this.failSafety(
      `${event.node} restarted without its vote in term ${event.term} of ${event.group}`,
      `It had voted for ${candidate} and now has ${event.votedFor === "" ? "no vote" : `voted for ${event.votedFor}`}.`,
    );
  }
}
