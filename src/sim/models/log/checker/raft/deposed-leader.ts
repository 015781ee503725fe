import type { NodeId } from "../../../../../core/base/brand.ts";
import { type Micros, second } from "../../../../../core/base/units.ts";
import type { TraceEvent, TraceKind } from "../../../../../core/io/trace.ts";
import { longerTimeouts } from "../../../../engine/unequal-limits.ts";
import { ClusterChecker } from "../base.ts";
import type { Member } from "../model/cluster-model.ts";

/**
 * Longer than the maximum election timeout on the slowest clock, and than any message of the old term can be
 * in flight: a nemesis delays a transfer request by up to 2.5 s.
 */
const deposedWithin: Micros = 4 * second;
/** The documented limit of what measured delays add to a timeout. */
const extensionMax: Micros = 3 * second;

/**
 * A leader steps down within a bounded time after a majority has moved to newer terms, even if it hears
 * nothing from them. Until then, its clients wait for responses that cannot come.
 * Source: dissertation §6.2.
 */
export class DeposedStepsDown extends ClusterChecker {
  readonly name = "deposed-steps-down";
  readonly kinds: readonly TraceKind[] = ["role", "recovered", "fault", "sync", "timeouts", "refuse"];
  /** Running leaders whose majority has moved to newer terms, and since when. */
  private readonly deposed = new Map<Member, Micros>();
  private readonly paused = new Set<NodeId | "">();
  /**
   * Members between a crash and the end of recovery, which a slow disk prolongs. Their last role is
   * meaningless.
   */
  private readonly down = new Set<Member>();
  /** The most that each member has added to its election timeout since it started, because of measured delays. */
  private readonly extensions = new Map<Member, Micros>();
  /** What each node's configuration adds. */
  private readonly configured = new Map<NodeId | "", Micros>();
  /** When the first deposed leader becomes overdue. */
  private overdueAt: Micros = Number.POSITIVE_INFINITY;

  onEvent(event: TraceEvent, at: Micros): void {
    if (at > this.overdueAt) this.failOverdue(at);
    // A leader that has closed its group reports no further role, and a slow disk can delay its exit.
    if (event.kind === "refuse" && event.code === "stopping" && this.deposed.delete(this.model.of(event)))
      this.down.add(this.model.of(event));
    if (event.kind === "timeouts") {
      const member = this.model.of(event);
      this.extensions.set(member, Math.max(event.extension, this.extensions.get(member) ?? 0));
    } else if (event.kind === "recovered") this.extensions.delete(this.model.of(event));
    else if (event.kind === "fault" && event.fault === longerTimeouts)
      this.configured.set(event.node, Number(event.detail));
    if (event.kind === "recovered") this.down.delete(this.model.of(event));
    if (event.kind === "role" || event.kind === "recovered") {
      for (const member of this.model.group(event.group).members) this.update(member, at);
    } else if (event.kind === "fault") this.onFault(event.node, event.fault, at);
    else return;
    this.overdueAt = Math.min(...this.deposed.values()) + deposedWithin;
  }

  private onFault(node: NodeId | "", fault: string, at: Micros): void {
    if (fault === "pause") this.paused.add(node);
    // Its time limit restarts, because it only now receives its queued messages. A crash also ends a pause.
    else if (fault === "resume" || fault === "crash") this.paused.delete(node);
    else return;
    for (const { members } of this.model.groups) {
      for (const member of members) {
        if (member.node !== node) continue;
        if (fault === "crash") this.down.add(member);
        this.update(member, at);
      }
    }
  }

  private update(member: Member, at: Micros): void {
    const { voters, majority } = member.group.lists.votersBy(member);
    const leads = member.role === "leader" && !this.paused.has(member.node) && !this.down.has(member);
    if (!leads || voters.filter(({ term }) => term > member.term).length < majority)
      this.deposed.delete(member);
    else if (!this.deposed.has(member)) this.deposed.set(member, at);
  }

  private failOverdue(at: Micros): void {
    for (const [member, since] of this.deposed) {
      const { node, term, group } = member;
      const extra =
        Math.min(this.extensions.get(member) ?? 0, extensionMax) + (this.configured.get(node) ?? 0);
      if (at - since <= deposedWithin + extra) continue;
      this.failLiveness(
        `${node} leads ${group.group} in term ${term} long after a majority has left that term`,
        `The majority moved to newer terms at ${since} us; it is now ${at} us, and the node has been running.`,
      );
    }
  }
}
