import type { GroupId, NodeId } from "../../../../../core/base/brand.ts";
import type { Micros } from "../../../../../core/base/units.ts";
import type { RecoveredEvent, RoleEvent, TraceEvent, TraceKind } from "../../../../../core/io/trace.ts";
import type { Report } from "../../../../engine/checker.ts";
import { duplicateProcessFaults } from "../../../../faults/fault-controls.ts";
import { simulatedLimits } from "../../core-node.ts";
import { ClusterChecker } from "../base.ts";
import type { ClusterModel, Member } from "../model/cluster-model.ts";

/** The minimum election timeout on the fastest clock of any scenario, which runs 10 % fast. */
export const electionTimeoutFloor: Micros = Math.floor((simulatedLimits.electionTimeoutMin * 10) / 11);

/** The campaigns observed in one group. */
interface Campaigns {
  /** The highest term in which any node campaigned. */
  highestTerm: number;
  /** The nodes that a leader asked to campaign, with the terms of those leaders. */
  readonly transferees: Map<NodeId, Set<number>>;
}

/** What a member has done since its last restart. */
interface Seen {
  role: string;
  term: number;
  /** When it entered this term. */
  termAt: Micros;
  /** When it last responded to its leader, or -Infinity if never. */
  heardAt: Micros;
  syncedAt: Micros;
}

/**
 * Every term begins with a campaign. Every campaign follows a pre-vote, or a transfer request from the leader
 * of the previous term. A node that hears from a leader, or has just granted a vote, does not start an
 * election. A node that campaigns names no leader.
 * Source: Raft §5.2; dissertation §3.10, §4.2.3 and §9.6.
 */
export class ValidCampaign extends ClusterChecker {
  readonly name = "valid-campaign";
  readonly kinds: readonly TraceKind[] = ["role", "recovered", "transfer", "match", "sync", "vote", "fault"];
  private readonly groups = new Map<GroupId, Campaigns>();
  private readonly seen = new Map<Member, Seen>();
  /** Some node has had a duplicate process, whose campaigns and transfer requests are not traced. */
  private hasDuplicate = false;

  constructor(report: Report, model: ClusterModel) {
    super(report, model);
    for (const { group, members } of model.groups) {
      this.groups.set(group, { highestTerm: 0, transferees: new Map() });
      for (const member of members) this.seen.set(member, unseen());
    }
  }

  onEvent(event: TraceEvent, at: Micros): void {
    if (event.kind === "fault") {
      if (event.fault === duplicateProcessFaults.begins) this.hasDuplicate = true;
      return;
    }
    const member = this.model.of(event);
    const seen = this.seen.get(member) as Seen;
    switch (event.kind) {
      case "sync":
        seen.syncedAt = at;
        return;
      case "match":
        // An acknowledgement that follows a sync does not mean that the leader was heard.
        if (seen.syncedAt !== at) seen.heardAt = at;
        return;
      case "vote":
        // Granting the vote reset its election timer, at some point in this term.
        if (event.candidate !== event.node && event.term === seen.term)
          seen.heardAt = Math.max(seen.heardAt, seen.termAt);
        return;
      case "transfer":
        if (event.change === "sent") this.note(event.group, event.to, event.term);
        return;
      case "recovered":
        this.seen.set(member, { ...unseen(), term: event.term });
        this.checkTerm(event);
        return;
      case "role":
        this.onRole(event, at, seen);
        return;
      default:
        return;
    }
  }

  private onRole(event: RoleEvent, at: Micros, seen: Seen): void {
    const before = seen.role;
    seen.role = event.role;
    if (event.term > seen.term) {
      seen.term = event.term;
      seen.termAt = at;
    }
    if (
      event.role === "pre-candidate" &&
      event.reason === "timeout" &&
      at - seen.heardAt < electionTimeoutFloor
    ) {
      this.fail(
        event,
        `began to campaign ${at - seen.heardAt} us after responding to a leader or granting a vote`,
        `Its election timeout is at least ${simulatedLimits.electionTimeoutMin} us.`,
      );
      return;
    }
    if ((event.role === "pre-candidate" || event.role === "candidate") && event.leader !== "") {
      this.fail(
        event,
        `becomes a ${event.role}, but still names ${event.leader} as its leader`,
        "It has given up on that leader. A node that names one sends clients there, and serves tails as if it were current.",
      );
      return;
    }
    if (event.role !== "candidate") {
      this.checkTerm(event);
      return;
    }
    const campaigns = this.groups.get(event.group) as Campaigns;
    campaigns.highestTerm = Math.max(campaigns.highestTerm, event.term);
    const byTransfer = event.reason === "transfer";
    if (
      byTransfer &&
      !this.hasDuplicate &&
      campaigns.transferees.get(event.node)?.has(event.term - 1) !== true
    ) {
      this.fail(
        event,
        `campaigns in term ${event.term} on a transfer request that the leader of term ${event.term - 1} never sent`,
        "A transfer request is valid only in the term of the leader that sent it.",
      );
    } else if (!byTransfer && before !== "pre-candidate") {
      this.fail(
        event,
        `campaigns in term ${event.term} without a pre-vote`,
        `Its previous role was ${before}.`,
      );
    }
  }

  private checkTerm(event: RoleEvent | RecoveredEvent): void {
    const { highestTerm } = this.groups.get(event.group) as Campaigns;
    if (event.term <= highestTerm || this.hasDuplicate) return;
    this.fail(
      event,
      `is in term ${event.term}, in which no node campaigned`,
      `The highest term of any campaign is ${highestTerm}: a pre-vote must not raise the term.`,
    );
  }

  private note(group: GroupId, to: NodeId, term: number): void {
    const { transferees } = this.groups.get(group) as Campaigns;
    const terms = transferees.get(to) ?? new Set();
    transferees.set(to, terms.add(term));
  }

  private fail(event: RoleEvent | RecoveredEvent, action: string, explanation: string): void {
    this.failSafety(`${event.node} ${action} in ${event.group}`, explanation);
  }
}

function unseen(): Seen {
  const never = Number.NEGATIVE_INFINITY;
  return { role: "follower", term: 0, termAt: never, heardAt: never, syncedAt: never };
}
