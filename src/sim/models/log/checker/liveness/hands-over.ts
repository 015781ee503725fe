import type { NodeId } from "../../../../../core/base/brand.ts";
import { type Micros, second } from "../../../../../core/base/units.ts";
import type {
  CommitEvent,
  PeerEvent,
  TraceEvent,
  TraceKind,
  TransferEvent,
} from "../../../../../core/io/trace.ts";
import type { ActiveFaults } from "../../../../engine/active-faults.ts";
import type { Report } from "../../../../engine/checker.ts";
import { ClusterChecker } from "../base.ts";
import { type ClusterModel, forgetNode, type Member } from "../model/cluster-model.ts";
import type { Watched, WriteModes } from "../model/write-modes.ts";

/**
 * A leader that rejects appends must start a transfer within this time, once a writable voter is available.
 */
const beginWithin: Micros = 2 * second;
/** Transfers may fail, each within a second. Without faults, one must succeed within this time. */
const endWithin: Micros = 8 * second;

/** A leader that rejects client appends. */
interface UnwritableLeader {
  /** Since when it has rejected them with its no-op committed. Infinity before that. */
  since: Micros;
  /** Since when no transfer has been in progress. Infinity during a transfer. */
  idleSince: Micros;
}

/**
 * A leader that rejects client appends transfers leadership. If it knows a writable voter and no fault
 * separates the two, a transfer starts, and one eventually succeeds. Faults on other voters do not excuse a
 * late start.
 */
export class HandsOver extends ClusterChecker {
  readonly name = "hands-over";
  readonly kinds: readonly TraceKind[] = [
    "intake",
    "recovered",
    "role",
    "commit",
    "transfer",
    "peer",
    "fault",
    "match",
  ];
  private readonly intakes: WriteModes;
  private readonly troubles: ActiveFaults;
  private readonly unwritable = new Map<Member, UnwritableLeader>();
  /** The index of a leader's no-op while that is not committed. */
  private readonly openNoOps = new Map<Member, number>();
  /** For each member, since when it has accepted each peer's directory. Reset on restart. */
  private readonly known = new Map<Member, Map<NodeId, Micros>>();

  constructor(report: Report, model: ClusterModel, { intakes, troubles }: Watched) {
    super(report, model);
    this.intakes = intakes;
    this.troubles = troubles;
  }

  onEvent(event: TraceEvent, at: Micros): void {
    switch (event.kind) {
      case "match":
        // Every heartbeat produces one, so it serves as a clock tick.
        if (this.unwritable.size > 0) this.check(at);
        return;
      case "commit":
        return this.onCommit(event, at);
      case "transfer":
        return this.onTransfer(event, at);
      case "peer":
        return this.onPeer(event, at);
      case "role": {
        const member = this.model.of(event);
        if (event.role === "leader") this.openNoOps.set(member, event.lastIndex + 1);
        return this.reconsider(member, at);
      }
      case "recovered":
        this.known.delete(this.model.of(event));
        return this.reconsider(this.model.of(event), at);
      case "intake":
        return this.reconsider(this.model.of(event), at);
      case "fault":
        if (event.fault === "crash") forgetNode(this.unwritable, event.node);
        return;
      default:
        return;
    }
  }

  /** The member's role or write mode has changed: restarts or cancels its time limit. */
  private reconsider(member: Member, at: Micros): void {
    const intake = this.intakes.of(member)?.intake ?? "open";
    if (member.role !== "leader" || intake === "open") {
      this.unwritable.delete(member);
      return;
    }
    const before = this.unwritable.get(member);
    const since = this.openNoOps.has(member) ? Number.POSITIVE_INFINITY : at;
    this.unwritable.set(member, { since, idleSince: before === undefined ? at : before.idleSince });
  }

  private onCommit(event: CommitEvent, at: Micros): void {
    const member = this.model.of(event);
    const noOp = this.openNoOps.get(member);
    if (noOp === undefined || !event.leader || event.index < noOp) return;
    this.openNoOps.delete(member);
    const unwritable = this.unwritable.get(member);
    if (unwritable !== undefined) unwritable.since = at;
  }

  private onTransfer(event: TransferEvent, at: Micros): void {
    const unwritable = this.unwritable.get(this.model.of(event));
    if (unwritable === undefined) return;
    const ended = event.change === "done" || event.change === "failed";
    unwritable.idleSince = ended ? at : Number.POSITIVE_INFINITY;
  }

  private onPeer(event: PeerEvent, at: Micros): void {
    if (event.peer === "") return;
    const member = this.model.of(event);
    const known = this.known.getOrInsertComputed(member, () => new Map<NodeId, Micros>());
    if (event.change === "connected") known.set(event.peer, at);
    else if (event.change === "incarnation-changed") known.delete(event.peer);
  }

  private check(at: Micros): void {
    for (const [leader, { since, idleSince }] of this.unwritable) {
      const times = this.transferees(leader).map((transferee) => this.availableSince(leader, transferee));
      if (times.length === 0) continue;
      if (at - Math.max(since, idleSince, Math.min(...times)) > beginWithin) {
        this.fail(leader, "starts no leadership transfer", at);
      } else if (at - Math.max(since, ...times) > endWithin) this.fail(leader, "keeps leading", at);
    }
  }

  /** The members that could take over. */
  private transferees(leader: Member): Member[] {
    return leader.group.members.filter(
      (member) =>
        member !== leader && this.intakes.isWritable(member) && this.known.get(leader)?.has(member.node),
    );
  }

  private availableSince(leader: Member, transferee: Member): Micros {
    return Math.max(
      this.intakes.of(transferee)?.since ?? Number.POSITIVE_INFINITY,
      this.known.get(leader)?.get(transferee.node) ?? Number.POSITIVE_INFINITY,
      this.troubles.quietSince(leader.node, transferee.node),
    );
  }

  private fail(leader: Member, action: string, at: Micros): void {
    const transferees = this.transferees(leader).map(
      (transferee) => `${transferee.node} since ${this.availableSince(leader, transferee)} us`,
    );
    this.failLiveness(
      `${leader.node} leads ${leader.group.group}, is ${this.intakes.of(leader)?.intake}, and ${action}`,
      `At ${at} us, these were writable and reachable: ${transferees.join(", ")}.`,
    );
  }
}
