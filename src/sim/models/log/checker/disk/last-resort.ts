import type { NodeId } from "../../../../../core/base/brand.ts";
import { type Micros, millisecond, second } from "../../../../../core/base/units.ts";
import type { FaultEvent, RoleEvent, TraceEvent, TraceKind } from "../../../../../core/io/trace.ts";
import type { ActiveFaults } from "../../../../engine/active-faults.ts";
import type { Report } from "../../../../engine/checker.ts";
import { ClusterChecker } from "../base.ts";
import type { ClusterModel, Member } from "../model/cluster-model.ts";
import type { Watched, WriteModes } from "../model/write-modes.ts";

/** The minimum election timeout on the fastest clock of any scenario. */
const waitMin: Micros = 250 * millisecond;
/**
 * A node that has acknowledged nothing for this long has no leader: a heartbeat interval plus the minimum
 * election timeout, with a margin.
 */
const hearsFor: Micros = 420 * millisecond;
/** From a new leader, a node may receive only heartbeats for this long, and acknowledge nothing. */
const hearsNewLeaderFor: Micros = 1 * second;
/** After this many consecutive vetoes, a node that rejects appends may lead anyway. */
const vetoesMax = 4;
/** The longest that a response is in flight, unless its link is clogged. */
const responseMax: Micros = 200 * millisecond;

/** A pre-vote round of a node that rejects appends. */
interface PreVote {
  readonly at: Micros;
  /** The voters that should veto it: writable, with a log at least as up to date. */
  readonly vetoers: readonly Member[];
}

/** A time interval. `to` is Infinity while it lasts. */
interface Stall {
  readonly from: Micros;
  readonly to: Micros;
}

/** Writes submitted while a disk was slow complete within this time after it recovers. */
const savedWithin: Micros = 1 * second;
/** The longest that a response waits for a disk that stays slow. */
const slowResponseMax: Micros = 10 * second;
const stallCauses = ["pause", "slow-disk"] as const;
type StallCause = (typeof stallCauses)[number];

/**
 * A node that rejects client appends leads only as a last resort. It first sends a pre-vote to all voters.
 * - If it leads within less than an election timeout, all voters agreed: none is down, and none is writable
 *   with a log at least as up to date.
 * - If it waited longer, no such writable voter received its pre-vote under fault-free conditions.
 */
export class LastResort extends ClusterChecker {
  readonly name = "last-resort";
  readonly kinds: readonly TraceKind[] = ["role", "intake", "recovered", "fault"];
  private readonly intakes: WriteModes;
  private readonly troubles: ActiveFaults;
  private readonly preVotes = new Map<Member, PreVote>();
  /** The pre-vote that led to each member's last campaign. */
  private readonly campaigns = new Map<Member, PreVote | undefined>();
  /** How many consecutive times each member was vetoed. */
  private readonly vetoCounts = new Map<Member, number>();
  private readonly downSince = new Map<NodeId | "", Micros>();
  /** The last stall that delayed each node's responses, by node and cause. */
  private readonly stalls = new Map<string, Stall>();

  constructor(report: Report, model: ClusterModel, { intakes, troubles }: Watched) {
    super(report, model);
    this.intakes = intakes;
    this.troubles = troubles;
  }

  onEvent(event: TraceEvent, at: Micros): void {
    switch (event.kind) {
      case "role":
        return this.onRole(event, at);
      case "intake":
      case "recovered":
        this.forget(this.model.of(event));
        return;
      case "fault":
        return this.onFault(event, at);
      default:
        return;
    }
  }

  private onFault({ node, fault, detail }: FaultEvent, at: Micros): void {
    if (fault === "crash") {
      this.downSince.set(node, at);
      this.onCrash(node, at);
    } else if (fault === "restart") this.downSince.delete(node);
    else if (fault === "pause") this.beginStall(node, "pause", at);
    else if (fault === "resume") this.endStall(node, "pause", at);
    else if (fault === "slow-disk" && Number(detail) > 1) this.beginStall(node, "slow-disk", at);
    else if (fault === "slow-disk") this.endStall(node, "slow-disk", at + savedWithin);
  }

  private forget(member: Member): void {
    this.preVotes.delete(member);
    this.campaigns.delete(member);
    this.vetoCounts.delete(member);
  }

  private onRole(event: RoleEvent, at: Micros): void {
    const member = this.model.of(event);
    if (event.leader !== "" && event.leader !== event.node) this.vetoCounts.delete(member);
    if (event.reason === "yields") this.vetoCounts.set(member, (this.vetoCounts.get(member) ?? 0) + 1);
    if (event.role === "pre-candidate") this.onPreVote(member, at);
    else if (event.role === "follower") this.preVotes.delete(member);
    else if (event.role === "candidate") this.onCampaign(member, event);
    else this.check(member, at);
  }

  /** A late vote resumes the last campaign, so a pre-vote that began since then decides nothing. */
  private onCampaign(member: Member, { reason }: RoleEvent): void {
    const preVote = (reason === "late-vote" ? this.campaigns : this.preVotes).get(member);
    this.campaigns.set(member, preVote);
    if (preVote === undefined) this.preVotes.delete(member);
    else this.preVotes.set(member, preVote);
  }

  private onPreVote(member: Member, at: Micros): void {
    const intake = this.intakes.of(member)?.intake ?? "open";
    if (intake === "open" || (this.vetoCounts.get(member) ?? 0) >= vetoesMax) this.preVotes.delete(member);
    else {
      const vetoers = member.group.lists
        .votersBy(member)
        .voters.filter((other) => this.wouldVeto(other, member));
      this.preVotes.set(member, { at, vetoers });
    }
  }

  private wouldVeto(other: Member, candidate: Member): boolean {
    if (other === candidate || this.troubles.isDown(other.node) || !this.intakes.isWritable(other))
      return false;
    const [own, theirs] = [other, candidate].map((one) => one.termAt(one.lastIndex)) as [number, number];
    return own > theirs || (own === theirs && other.lastIndex >= candidate.lastIndex);
  }

  private check(leader: Member, at: Micros): void {
    const preVote = this.preVotes.get(leader);
    this.preVotes.delete(leader);
    if (preVote === undefined) return;
    const vetoer =
      at - preVote.at < waitMin
        ? preVote.vetoers.find((other) => this.isUnchanged(other, leader, preVote))
        : preVote.vetoers.find((other) => this.receivedWithoutFaults(other, leader, preVote));
    if (vetoer !== undefined) {
      return this.fail(leader, preVote, at, `${vetoer.node} is writable, and its log is up to date`);
    }
    if (at - preVote.at >= waitMin) return;
    const absent = leader.group.lists
      .votersBy(leader)
      .voters.find((other) => this.wasDown(other, leader, preVote));
    if (absent !== undefined) this.fail(leader, preVote, at, `${absent.node} is down and did not agree`);
  }

  /** Whether the voter's state is unchanged since the pre-vote, and no older response from it was delayed. */
  private isUnchanged(other: Member, leader: Member, { at }: PreVote): boolean {
    const mode = this.intakes.of(other);
    if (mode === undefined || !this.intakes.isWritable(other) || mode.since >= at - responseMax) return false;
    if (this.mayAnswerOlderRequest(other, leader, at)) return false;
    return this.troubles.quietBetween(leader.node, other.node) <= at;
  }

  /**
   * Whether the voter may have been responding to an older pre-vote. That happens if, since before the
   * leader's write mode changed, it was paused or was waiting for its disk to save a term or vote.
   */
  private mayAnswerOlderRequest(other: Member, leader: Member, at: Micros): boolean {
    const since = this.intakes.of(leader)?.since ?? Number.NEGATIVE_INFINITY;
    return stallCauses.some((what) => {
      const stall = this.stalls.get(`${other.node} ${what}`);
      const lasts = stall !== undefined && stall.to > at - responseMax && stall.from < since;
      return lasts && (what === "pause" || since > at - slowResponseMax);
    });
  }

  private beginStall(node: NodeId | "", what: StallCause, at: Micros): void {
    const stall = this.stalls.get(`${node} ${what}`);
    const from = stall?.to === Number.POSITIVE_INFINITY ? stall.from : at;
    this.stalls.set(`${node} ${what}`, { from, to: Number.POSITIVE_INFINITY });
  }

  /** Pending responses are lost with the process, but a slow disk stays slow. */
  private onCrash(node: NodeId | "", at: Micros): void {
    this.stalls.delete(`${node} pause`);
    const slow = this.stalls.get(`${node} slow-disk`);
    if (slow !== undefined) this.stalls.set(`${node} slow-disk`, { ...slow, from: at });
  }

  private endStall(node: NodeId | "", what: StallCause, at: Micros): void {
    const stall = this.stalls.get(`${node} ${what}`);
    if (stall !== undefined) this.stalls.set(`${node} ${what}`, { ...stall, to: at });
  }

  private receivedWithoutFaults(other: Member, leader: Member, preVote: PreVote): boolean {
    const { at } = preVote;
    const quiet =
      this.troubles.quietSince(leader.node, other.node) <= at &&
      this.troubles.lostAt(leader.node, other.node) < at - responseMax;
    // A voter that has just heard from a leader simply rejects the pre-vote.
    const hears =
      other.matchedAt > at - hearsFor || (other.leader !== "" && other.roleSince > at - hearsNewLeaderFor);
    return quiet && !hears && this.isUnchanged(other, leader, preVote);
  }

  private wasDown(other: Member, leader: Member, { at }: PreVote): boolean {
    const since = this.downSince.get(other.node);
    if (since === undefined || since > at - responseMax) return false;
    return this.troubles.quietBetween(leader.node, other.node) <= at;
  }

  private fail(leader: Member, preVote: PreVote, at: Micros, why: string): void {
    this.failSafety(
      `${leader.node} leads ${leader.group.group} though it is ${this.intakes.of(leader)?.intake}: ${why}`,
      `It sent its pre-vote at ${preVote.at} us and became leader at ${at} us; no fault blocked the request or the responses.`,
    );
  }
}
