import type { GroupId, NodeId } from "../../core/base/brand.ts";
import type {
  CommitEvent,
  HardStateEvent,
  RecoveredEvent,
  TraceEvent,
  TraceKind,
  VoteEvent,
} from "../../core/io/trace.ts";
import type { Checker, Report } from "./checker.ts";
import type { ClusterModel, Member } from "./cluster-model.ts";
import type { Vote } from "./voter-lists.ts";

/** The term and vote that a node has exposed to others, across restarts, and those that it has synced. */
interface Told {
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
export class VoteDurability implements Checker {
  readonly name = "vote-durability";
  readonly kinds: readonly TraceKind[] = ["vote", "hard-state", "role", "commit", "recovered"];
  private readonly report: Report;
  private readonly model: ClusterModel;
  private readonly told = new Map<Member, Told>();

  constructor(report: Report, model: ClusterModel) {
    this.report = report;
    this.model = model;
    for (const group of model.groups)
      for (const member of group.members) {
        this.told.set(member, { term: 0, candidate: "", voteTerm: 0, durableTerm: 0, durableVote: "" });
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

  private of(node: NodeId, group: GroupId): Told {
    return this.told.get(this.model.group(group).member(node)) as Told;
  }

  private assertTerm(told: Told, term: number): void {
    if (term > told.term) told.term = term;
  }

  private onHardState({ node, group, term, votedFor }: HardStateEvent): void {
    const told = this.of(node, group);
    if (term < told.durableTerm) {
      this.fail(
        `${node} saved term ${term} of ${group} after it had saved term ${told.durableTerm}`,
        "Saves happen in order, and terms only increase.",
      );
      return;
    }
    told.durableTerm = term;
    told.durableVote = votedFor;
    this.assertTerm(told, term);
  }

  private onVote({ node, group, term, candidate }: VoteEvent): void {
    const told = this.of(node, group);
    if (term < told.voteTerm || (term === told.voteTerm && candidate !== told.candidate)) {
      this.fail(
        term < told.voteTerm
          ? `${node} voted in term ${term} of ${group} after it had voted in term ${told.voteTerm}`
          : `${node} voted twice in term ${term} of ${group}: for ${told.candidate} and for ${candidate}`,
        "A vote rules out any other in its term and in earlier terms, even across restarts.",
      );
      return;
    }
    if (term > told.durableTerm || (term === told.durableTerm && candidate !== told.durableVote)) {
      this.fail(
        `${node} voted for ${candidate} in term ${term} of ${group} before that was synced`,
        `Its disk has synced term ${told.durableTerm} with ${told.durableVote === "" ? "no vote" : `a vote for ${told.durableVote}`}; after a crash it could vote again.`,
      );
      return;
    }
    told.voteTerm = term;
    told.candidate = candidate;
    this.assertTerm(told, term);
  }

  /** Every node whose acknowledgement counts must have saved the term in which it acknowledged. */
  private onCommit({ node, group: id, term, index }: CommitEvent): void {
    const group = this.model.group(id);
    const hasSaved = ({ member, directory }: Vote): boolean => {
      if (!member.countsFor(index, term, directory)) return false;
      // A replaced directory's saved term is lost with the rest of it, but was saved when it acknowledged.
      return directory !== member.directory || (this.told.get(member)?.durableTerm ?? -1) >= term;
    };
    const lacking = group.lists
      .inForce(group.member(node))
      .map(({ votes, majority }) => ({ savers: votes.filter(hasSaved).length, majority }))
      .find(({ savers, majority }) => savers < majority);
    if (lacking === undefined) return;
    const { savers, majority } = lacking;
    this.fail(
      `${node} committed index ${index} of ${id} on acknowledgements in term ${term}, which only ${savers} of those nodes have saved`,
      `A majority is ${majority}; a node that acknowledges in an unsaved term may act in an older one after a crash.`,
    );
  }

  private onRecovered(event: RecoveredEvent): void {
    const told = this.of(event.node, event.group);
    const owed = { ...told };
    told.durableTerm = event.term;
    told.durableVote = event.votedFor;
    if (this.model.of(event).excused) {
      told.term = event.term;
      told.voteTerm = event.votedFor === "" ? 0 : event.term;
      told.candidate = event.votedFor;
      return;
    }
    if (event.term < told.term) {
      this.fail(
        `${event.node} restarted with term ${event.term} in ${event.group} after it had acted in term ${told.term}`,
        "Term and vote must be synced before any message is sent in that term.",
      );
      return;
    }
    // A synced vote must be recovered even if its response was never sent.
    const candidate = event.term === owed.voteTerm ? owed.candidate : owed.durableVote;
    const known = event.term === owed.voteTerm || event.term === owed.durableTerm;
    if (!known || candidate === "" || event.votedFor === candidate) return;
    this.fail(
      `${event.node} restarted without its vote in term ${event.term} of ${event.group}`,
      `It had voted for ${candidate} and now has ${event.votedFor === "" ? "no vote" : `voted for ${event.votedFor}`}.`,
    );
  }

  private fail(message: string, explanation: string): void {
    this.report.fail({ checker: this.name, kind: "safety", message, explanation });
  }
}
