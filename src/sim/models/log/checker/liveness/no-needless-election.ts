import type { NodeId } from "../../../../../core/base/brand.ts";
import { type Micros, second } from "../../../../../core/base/units.ts";
import type { FaultEvent, RoleEvent, TraceEvent, TraceKind } from "../../../../../core/io/trace.ts";
import type { ActiveFaults } from "../../../../engine/active-faults.ts";
import type { Report } from "../../../../engine/checker.ts";
import { ClusterChecker } from "../base.ts";
import type { ClusterModel, Member } from "../model/cluster-model.ts";

/** How long the two must have had no fault between them and no lost frame. */
const quietFor: Micros = 2 * second;

/** The leader that a member followed before its latest role change. */
interface Following {
  readonly leader: NodeId | "";
  readonly term: number;
  readonly since: Micros;
}

/** Faults that delay frames between two nodes. Their detail looks like `n0>n1/peer-control#7`. */
const delayFaults: ReadonlySet<string> = new Set(["stall", "queue-full"]);

/**
 * A follower starts an election only if a fault kept it from hearing its leader. An idle group that changes
 * leader every second looks healthy, but its next clients pay for it.
 * Source: Raft §5.2: a leader maintains its authority with heartbeats, even when there is nothing to
 * replicate.
 */
export class NoNeedlessElection extends ClusterChecker {
  readonly name = "no-needless-election";
  readonly kinds: readonly TraceKind[] = ["role", "recovered", "fault"];
  private readonly troubles: ActiveFaults;
  private readonly followed = new Map<Member, Following>();
  /** When frames from or to each node were last delayed. */
  private readonly delayedAt = new Map<string, Micros>();

  constructor(report: Report, model: ClusterModel, troubles: ActiveFaults) {
    super(report, model);
    this.troubles = troubles;
  }

  onEvent(event: TraceEvent, at: Micros): void {
    if (event.kind === "fault") this.onFault(event, at);
    else if (event.kind === "recovered") this.followed.delete(this.model.of(event));
    else if (event.kind === "role") this.onRole(event, at);
  }

  private onFault({ fault, node, detail }: FaultEvent, at: Micros): void {
    if (!delayFaults.has(fault)) return;
    if (node !== "") this.delayedAt.set(node, at);
    for (const end of detail.replace(/[/# ].*$/, "").split(">")) this.delayedAt.set(end, at);
  }

  private onRole(event: RoleEvent, at: Micros): void {
    const member = this.model.of(event);
    const before = this.followed.get(member);
    this.followed.set(member, { leader: event.leader, term: event.term, since: at });
    if (event.role !== "pre-candidate" || before === undefined || before.leader === "") return;
    const leader = member.group.member(before.leader);
    if (leader === member || at - before.since < quietFor) return;
    if (leader.role !== "leader" || leader.term !== before.term || at - leader.roleSince < quietFor) return;
    if (leader.state !== "member" || member.state !== "member") return;
    if (!this.wasQuiet(leader.node, member.node, at)) return;
    this.failLiveness(
      `${member.node} campaigns in ${event.group} although ${leader.node} leads, with no fault between them`,
      `It had followed ${leader.node} in term ${before.term} since ${before.since} us. Its reason: ${event.reason}.`,
    );
  }

  private wasQuiet(leader: NodeId, follower: NodeId, at: Micros): boolean {
    const { troubles } = this;
    const last = Math.max(
      troubles.quietSince(leader, follower),
      troubles.lostAt(leader, follower),
      this.delayedAt.get(leader) ?? Number.NEGATIVE_INFINITY,
      this.delayedAt.get(follower) ?? Number.NEGATIVE_INFINITY,
    );
    return at - last >= quietFor;
  }
}
