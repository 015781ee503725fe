import { type Micros, millisecond, second } from "../../../../../core/base/units.ts";
import type { TraceEvent, TraceKind } from "../../../../../core/io/trace.ts";
import type { Report } from "../../../../engine/checker.ts";
import { ClusterChecker } from "../base.ts";
import type { ClusterModel, Member } from "../model/cluster-model.ts";
import type { Watched, WriteModes } from "../model/write-modes.ts";

/** For this long, a leader may still consider a member's disk full after space was freed. */
const believedFor: Micros = 2 * second;
/** A large append may not fit while smaller ones do, but those soon use the remaining space. */
const refusesFor: Micros = 3_500 * millisecond;

/**
 * Clients get a disk-full error only while some node reports a full disk. A leader that rejects every append
 * for lack of space, but reports itself as writable, would never transfer leadership.
 */
export class NeedlessRefusal extends ClusterChecker {
  readonly name = "needless-refusal";
  readonly kinds: readonly TraceKind[] = ["refuse", "append", "intake", "recovered", "role"];
  private readonly intakes: WriteModes;
  /** Until when each member's disk may be considered full. Infinity while it is. */
  private readonly full = new Map<Member, Micros>();
  /** Since when a member has rejected all appends although no member reports a full disk. */
  private readonly refusing = new Map<Member, Micros>();

  constructor(report: Report, model: ClusterModel, { intakes }: Watched) {
    super(report, model);
    this.intakes = intakes;
  }

  onEvent(event: TraceEvent, at: Micros): void {
    if (event.kind === "fault") return;
    if (event.kind === "refuse") {
      if (event.code === "disk-full") this.check(this.model.of(event), at);
      return;
    }
    const member = this.model.of(event);
    this.refusing.delete(member);
    if (event.kind === "intake" && event.intake === "full") this.full.set(member, Number.POSITIVE_INFINITY);
    else if (event.kind === "intake" || event.kind === "recovered") {
      // A leader keeps that view of a node while the node is down.
      if (this.full.get(member) === Number.POSITIVE_INFINITY) this.full.set(member, at + believedFor);
    }
  }

  private check(member: Member, at: Micros): void {
    const { members, group } = member.group;
    // It rejects appends because it is read-only, and may reject transfers based on an outdated report of a
    // full disk.
    if (this.intakes.of(member)?.intake === "read-only") return;
    if (members.some((other) => (this.full.get(other) ?? 0) >= at)) {
      this.refusing.delete(member);
      return;
    }
    const since = this.refusing.getOrInsert(member, at);
    if (at - since < refusesFor) return;
    this.failLiveness(
      `${member.node} rejects every append to ${group} as disk-full, but no member reports a full disk`,
      `It has done so from ${since} us to ${at} us.`,
    );
  }
}
