import type { NodeId } from "../../../../../core/base/brand.ts";
import { type Micros, second } from "../../../../../core/base/units.ts";
import type { AppendEvent, TraceEvent, TraceKind } from "../../../../../core/io/trace.ts";
import { membersOf } from "../../../../../core/raft/members.ts";
import type { ActiveFaults } from "../../../../engine/active-faults.ts";
import type { Report } from "../../../../engine/checker.ts";
import { ClusterChecker } from "../base.ts";
import type { ClusterModel, Member } from "../model/cluster-model.ts";
import type { VoterList } from "../model/voter-lists.ts";

/** A leader notices within this time that a node is down, even if the network duplicates its last frames. */
const noticedWithin: Micros = 5 * second;
/** How long the leader must have led without faults for that. */
const faultFreeFor: Micros = 2 * second;

/**
 * A leader changes the membership one step at a time. It has committed an entry of its own term and the
 * previous membership, and the new one adds or removes at most one vote. Otherwise two majorities might not
 * overlap. Source: dissertation §4.1, and its 2015 correction.
 *
 * It also refuses a change that leaves no majority of running voters, however an operator asks for it.
 */
export class ValidMembershipChange extends ClusterChecker {
  readonly name = "valid-membership-change";
  readonly kinds: readonly TraceKind[] = ["append", "fault"];
  private readonly faults: ActiveFaults;
  private readonly crashedAt = new Map<NodeId | "", Micros>();

  constructor(report: Report, model: ClusterModel, faults: ActiveFaults) {
    super(report, model);
    this.faults = faults;
  }

  onEvent(event: TraceEvent, at: Micros): void {
    if (event.kind === "fault" && event.fault === "crash") this.crashedAt.set(event.node, at);
    if (event.kind !== "append") return;
    const leader = this.model.of(event);
    if (leader.role !== "leader") return;
    for (const entry of event.entries)
      if (entry.term === leader.term && membersOf(entry) !== undefined)
        this.check(event, leader, entry.index, at);
  }

  private check(event: AppendEvent, leader: Member, index: number, at: Micros): void {
    const [list, before] = leader.group.lists.in(leader).filter((one) => one.index <= index);
    if (list === undefined || before === undefined || list.index !== index) return;
    const { commitIndex } = leader;
    if (before.index > commitIndex)
      this.fail(
        event,
        "before the previous change was committed",
        `That change is at index ${before.index}.`,
      );
    else if (leader.termAt(commitIndex) !== leader.term)
      this.fail(
        event,
        "before it had committed an entry of its own term",
        "It may not know the latest membership.",
      );
    else if (votesApart(list, before) > 1)
      this.fail(event, "by more than one vote", `${describe(before)} became ${describe(list)}.`);
    else if (list.votes.filter(({ member }) => !this.isKnownDown(member, leader, at)).length < list.majority)
      this.fail(event, "so that no majority is running", `${describe(before)} became ${describe(list)}.`);
  }

  private isKnownDown({ node }: Member, leader: Member, at: Micros): boolean {
    const { faults } = this;
    const crashedAt = this.crashedAt.get(node) ?? at;
    if (!faults.isDown(node) || at - crashedAt < noticedWithin) return false;
    // It has never responded to this leader.
    if (crashedAt < leader.roleSince) return true;
    const faultFree = [faults.faultFreeSince([leader.node]), faults.quietBetween(leader.node, node)];
    return at - Math.max(leader.roleSince, ...faultFree) >= faultFreeFor;
  }

  private fail({ node, group, term }: AppendEvent, how: string, explanation: string): void {
    this.failSafety(
      `${node}, the leader of term ${term}, changed the members of ${group} ${how}`,
      explanation,
    );
  }
}

function votesApart(one: VoterList, other: VoterList): number {
  const shared = one.votes.filter(({ member, directory }) =>
    other.votes.some((vote) => vote.member === member && vote.directory === directory),
  ).length;
  return one.votes.length + other.votes.length - 2 * shared;
}

function describe({ votes }: VoterList): string {
  return votes.map(({ member, directory }) => `${member.node} (${directory})`).join(", ");
}
