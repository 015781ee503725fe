import type { Micros } from "../../../../../core/base/units.ts";
import type { PreVote, RequestVote } from "../../../../../core/raft/message.ts";
import type { Mismatch } from "../../../../engine/precondition.ts";
import type { Member } from "../model/cluster-model.ts";
import { electionTimeoutFloor } from "../raft/valid-campaign.ts";
import type { Fail, MessageRule, PeerMessage } from "./peer-wire.ts";

const unrequested: Mismatch = { expected: "a request from that process", actual: "none has arrived" };

/**
 * A candidate does not overstate its log. A vote or a pre-vote goes to a process that has requested it with a log
 * that is at least as up to date, while the voter had no live leader. A pre-vote is refused only for a reason.
 * Source: Raft §5.4.1; dissertation §4.2.3 and §9.6.
 */
export class ValidVote implements MessageRule {
  private readonly member: Member;
  private readonly now: () => Micros;
  private readonly fail: Fail;
  /** Why each request must be refused, as of its arrival: the response may wait for a sync. */
  private readonly requests = new Map<string, Mismatch | "grantable">();
  /** The round of the heartbeat that the node is handling. */
  private arrivingRound: number | undefined;
  private heard: { readonly at: Micros; readonly term: number } | undefined;
  /** The latest term in which it may have voted, unless it has followed a leader since. The vote may be unsynced. */
  private votingTerm = -1;
  /** Whether it has no reason to refuse the pre-vote that it is handling. */
  private mustGrant = false;

  constructor(member: Member, now: () => Micros, fail: Fail) {
    this.member = member;
    this.now = now;
    this.fail = fail;
  }

  receiving(message: PeerMessage, peer: string): void {
    if (message.type === "heartbeat" && message.term === this.member.term) this.arrivingRound = message.round;
    if (message.type === "request-vote") this.votingTerm = Math.max(this.votingTerm, message.term);
    if (message.type === "pre-vote") this.mustGrant = this.isUnobjectionable(message);
    if (message.type !== "pre-vote" && message.type !== "request-vote") return;
    const key = `${message.type}-result ${message.term} ${peer}`;
    if (this.requests.get(key) !== "grantable")
      this.requests.set(key, this.objection(message) ?? "grantable");
  }

  received(): void {
    this.arrivingRound = undefined;
    this.mustGrant = false;
  }

  /** The node may take that as a hint that its leader has failed. */
  connectionClosed(): void {
    this.heard = undefined;
  }

  sending(message: PeerMessage, peer: string): void {
    const { type } = message;
    if (type === "request-vote") this.votingTerm = Math.max(this.votingTerm, message.term);
    if (type === "pre-vote-result" && this.mustGrant && !message.granted && message.veto !== true)
      this.fail(
        `refuses ${peer} a pre-vote`,
        "a reason: a leader, a later term, an unsynced vote or a longer log",
        "it has none, and its own list of members may be outdated",
      );
    if (type === "heartbeat-result" && message.round === this.arrivingRound) {
      this.heard = { at: this.now(), term: message.term };
      if (this.votingTerm <= message.term) this.votingTerm = -1;
    } else if (type === "pre-vote" || type === "request-vote") {
      if (this.member.role !== "follower" && this.compareWithOwnLog(message) > 0)
        this.fail(
          `sends ${type} to ${peer}`,
          `its last entry, ${this.ownEnd}`,
          `it states ${describeEnd(message)}`,
        );
    } else if ((type === "pre-vote-result" || type === "request-vote-result") && message.granted) {
      const verdict = this.requests.get(`${type} ${message.term} ${peer}`) ?? unrequested;
      if (verdict === "grantable") return;
      const vote = type === "pre-vote-result" ? "pre-vote" : "vote";
      this.fail(`grants ${peer} a ${vote} for term ${message.term}`, verdict.expected, verdict.actual);
    }
  }

  /** With a membership in its log, only the logs decide: the candidate's list may be newer. */
  private isUnobjectionable(request: PreVote): boolean {
    const { member } = this;
    return (
      (member.state === "member" || member.state === "wiped") &&
      !member.hasCorruptRange &&
      member.leader === "" &&
      member.role !== "candidate" &&
      request.term > member.term &&
      this.votingTerm < member.term &&
      this.compareWithOwnLog(request) >= 0 &&
      member.group.lists.in(member).some(({ index }) => index >= 0)
    );
  }

  private objection(request: PreVote | RequestVote): Mismatch | undefined {
    const { role, term, leader } = this.member;
    if (request.term < term)
      return { expected: `a request for term ${term} or later`, actual: "this one is stale" };
    if (this.compareWithOwnLog(request) < 0)
      return {
        expected: `a log as up to date as its own, which ends at ${this.ownEnd}`,
        actual: `the candidate's ends at ${describeEnd(request)}`,
      };
    if (request.type === "request-vote" && (request.transfer || request.term === term)) return undefined;
    if (role === "leader") return { expected: "no live leader", actual: `it led term ${term} itself` };
    const silence =
      leader !== "" && this.heard?.term === term ? this.now() - this.heard.at : electionTimeoutFloor;
    if (silence >= electionTimeoutFloor) return undefined;
    return {
      expected: `${electionTimeoutFloor} us without a leader`,
      actual: `it had heard ${leader} ${silence} us before`,
    };
  }

  private compareWithOwnLog({ lastIndex, lastTerm }: PreVote | RequestVote): number {
    const { member } = this;
    return lastTerm - member.termAt(member.lastIndex) || lastIndex - member.lastIndex;
  }

  private get ownEnd(): string {
    const { lastIndex } = this.member;
    return describeEnd({ lastIndex, lastTerm: this.member.termAt(lastIndex) });
  }
}

function describeEnd({ lastIndex, lastTerm }: Pick<PreVote, "lastIndex" | "lastTerm">): string {
  return `index ${lastIndex} of term ${lastTerm}`;
}
