import { type Micros, millisecond, second } from "../../../../../core/base/units.ts";
import type { TraceEvent, TraceKind } from "../../../../../core/io/trace.ts";
import type { ActiveFaults } from "../../../../engine/active-faults.ts";
import type { Report } from "../../../../engine/checker.ts";
import { ClusterChecker } from "../base.ts";
import type { ClusterModel, Member } from "../model/cluster-model.ts";

/** A follower that responded to a heartbeat within this time is in contact with its leader. */
const answeredWithin: Micros = 300 * millisecond;
/** How long the two must have had no fault between them and no lost frame. */
const quietFor: Micros = 2 * second;

/**
 * A leader in contact with a majority keeps leading: check-quorum makes it step down only if it really has no
 * quorum. Every unnecessary leader change fails the reads and appends in flight.
 * Source: dissertation §6.2.
 */
export class KeepsLeading extends ClusterChecker {
  readonly name = "keeps-leading";
  readonly kinds: readonly TraceKind[] = ["role"];
  private readonly troubles: ActiveFaults;

  constructor(report: Report, model: ClusterModel, troubles: ActiveFaults) {
    super(report, model);
    this.troubles = troubles;
  }

  onEvent(event: TraceEvent, at: Micros): void {
    if (event.kind !== "role" || event.reason !== "check-quorum") return;
    const leader = this.model.of(event);
    const { group, lists } = leader.group;
    const { voters, majority } = lists.votersBy(leader);
    const heard = voters.filter((member) => member !== leader && this.hears(member, leader, at));
    if (heard.length + 1 < majority) return;
    this.failLiveness(
      `${leader.node} stepped down in ${group} for lack of a quorum, although it had one`,
      `In term ${event.term} at ${at} us, ${heard.map(({ node }) => node).join(", ")} followed it and responded, with no fault in between.`,
    );
  }

  private hears(member: Member, leader: Member, at: Micros): boolean {
    const { troubles } = this;
    return (
      member.state === "member" &&
      member.leader === leader.node &&
      member.term === leader.term &&
      at - member.matchedAt <= answeredWithin &&
      at - member.roleSince >= quietFor &&
      at - troubles.quietSince(leader.node, member.node) >= quietFor &&
      at - troubles.lostAt(leader.node, member.node) >= quietFor
    );
  }
}
