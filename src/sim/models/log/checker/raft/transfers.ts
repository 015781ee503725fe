import type { NodeId } from "../../../../../core/base/brand.ts";
import { type Micros, second } from "../../../../../core/base/units.ts";
import type {
  AppendEvent,
  RoleEvent,
  TraceEvent,
  TraceKind,
  TransferEvent,
} from "../../../../../core/io/trace.ts";
import { simulatedLimits } from "../../core-node.ts";
import { ClusterChecker } from "../base.ts";
import type { Member } from "../model/cluster-model.ts";

/** A node extends its transfer timeout for slow syncs, but never beyond this. */
const timeoutMax: Micros = 20 * second;
/** The transfer timeout on the slowest clock, plus time for a heartbeat to notice that it has expired. */
const openMax = ({ timeout }: OpenTransfer): Micros => timeout * 1.2 + 2 * simulatedLimits.heartbeatInterval;

interface OpenTransfer {
  readonly to: NodeId;
  /**
   * The term whose leadership is transferred. The outcome is reported in the next term, which this node may
   * still win.
   */
  readonly term: number;
  since: Micros;
  readonly timeout: Micros;
  /** The transferee was asked to campaign. */
  sent: boolean;
  /** A newer term has begun. The outcome must be reported once its leader is known. */
  termEnded: boolean;
}

/**
 * During a transfer, a leader accepts no client entries, and asks the transferee to campaign only once that
 * node has its whole log. It reports the outcome within the timeout, at or soon after stepping down, and
 * reports success only if the transferee leads.
 * Source: dissertation §3.10.
 */
export class ValidTransfer extends ClusterChecker {
  readonly name = "valid-transfer";
  readonly kinds: readonly TraceKind[] = ["transfer", "role", "append", "recovered", "fault"];
  private readonly open = new Map<Member, OpenTransfer>();
  /** The last term whose leadership each node reported as transferred. */
  private readonly transferred = new Map<Member, number>();
  /** The latest term that each member led. */
  private readonly led = new Map<Member, number>();
  private now: Micros = 0;

  onEvent(event: TraceEvent, at: Micros): void {
    this.now = at;
    if (event.kind === "fault") {
      this.onFault(event.node, event.fault, at);
      return;
    }
    const member = this.model.of(event);
    if (event.kind === "transfer") this.onTransfer(event, member, at);
    else if (event.kind === "role") this.onRole(event, member);
    else if (event.kind === "append") this.onAppend(event, member);
    else if (event.kind === "recovered") this.open.delete(member);
  }

  private onFault(node: NodeId | "", fault: string, at: Micros): void {
    for (const [member, open] of this.open) {
      if (member.node !== node) continue;
      if (fault === "crash") this.open.delete(member);
      // Its timers were paused.
      else if (fault === "resume") open.since = at;
    }
  }

  private onTransfer(event: TransferEvent, member: Member, at: Micros): void {
    const open = this.open.get(member);
    if (event.change === "begun") {
      if (open?.termEnded === true) this.failUnreported(member, open);
      const { to, term, timeout = simulatedLimits.transferTimeout } = event;
      this.open.set(member, {
        to,
        term,
        timeout: Math.min(timeout, timeoutMax),
        since: at,
        sent: false,
        termEnded: false,
      });
    } else if (event.change === "sent") {
      if (open !== undefined) open.sent = true;
      const target = member.group.member(event.to);
      if (!holdsAll(target, member, event.term)) {
        this.fail(
          member,
          `requested a campaign from ${event.to}, which does not have its whole log`,
          `It leads term ${event.term} with a log up to ${member.lastIndex}; ${event.to} has acknowledged up to ${target.ackedIndex}.`,
        );
      } else if (open !== undefined && at - open.since > openMax(open)) {
        this.fail(
          member,
          `is still transferring leadership to ${event.to}, ${at - open.since} us after it began`,
          `It must abort after ${open.timeout} us and accept entries again.`,
        );
      }
    } else {
      this.open.delete(member);
      if (event.change === "done" && open !== undefined) this.done(member, open);
    }
  }

  private done(member: Member, { to, term }: OpenTransfer): void {
    this.transferred.set(member, term);
    const led = this.led.get(member.group.member(to)) ?? 0;
    if (led > term) return;
    this.fail(
      member,
      `reported a successful transfer to ${to}, which has not led since`,
      `It led term ${term}; the last term that ${to} led is ${led}.`,
    );
  }

  private onRole(event: RoleEvent, member: Member): void {
    if (event.role === "leader") this.led.set(member, event.term);
    const open = this.open.get(member);
    if (open === undefined || (event.role === "leader" && event.term === open.term)) return;
    // The leader of the newer term may not be known yet.
    const unknown = event.role !== "leader" && event.leader === "";
    if (open.sent && event.term > open.term && unknown) open.termEnded = true;
    else this.failUnreported(member, open);
  }

  atEnd(): void {
    for (const [member, open] of this.open) {
      if (open.termEnded && this.now - open.since > openMax(open)) this.failUnreported(member, open);
    }
  }

  private failUnreported(member: Member, { to, term }: OpenTransfer): void {
    this.fail(
      member,
      `stepped down without reporting the outcome of its transfer to ${to}`,
      `It led term ${term}, and is ${member.role} of term ${member.term}.`,
    );
  }

  private onAppend(event: AppendEvent, member: Member): void {
    if (member.role !== "leader") return;
    const open = this.open.get(member);
    const own = event.entries.some(({ kind }) => kind !== "no-op");
    if (open !== undefined && own) {
      this.fail(
        member,
        `accepted client entries while transferring leadership to ${open.to}`,
        "The transferee would never catch up.",
      );
    } else if (this.transferred.get(member) === member.term) {
      this.fail(
        member,
        "keeps appending in a term whose leadership it reported as transferred",
        `It leads term ${member.term}.`,
      );
    }
  }

  private fail({ node, group }: Member, action: string, explanation: string): void {
    this.failSafety(`${node} ${action} in ${group.group}`, explanation);
  }
}

/**
 * Whether the transferee acknowledged the leader's whole log. Assumed true if it is in a newer term or has
 * lost data.
 */
function holdsAll(target: Member, leader: Member, term: number): boolean {
  return target.term > term || target.excused || target.wiped || target.ackedIndex >= leader.lastIndex;
}
