import type { Micros } from "../../../core/base/units.ts";
import type { PreVote, RequestVote } from "../../../core/raft/message.ts";
import type { Member } from "../model/cluster-model.ts";
import type { Mismatch } from "../precondition.ts";
import { electionTimeoutFloor } from "../raft/valid-campaign.ts";
import type { Fail, MessageRule, PeerMessage } from "./peer-wire.ts";

const unrequested: Mismatch = { expected: "a request from that process", actual: "none has arrived" };

/**
 * A candidate does not overstate its log. A vote or a pre-vote goes to a process that has requested it with a log
 * that is at least as up to date, while the voter had no live leader.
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

  constructor(member: Member, now: () => Micros, fail: Fail) {
    this.member = member;
    this.now = now;
    this.fail = fail;
  }

  receiving(message: PeerMessage, peer: string): void {
    if (message.type === "heartbeat" && message.term === this.member.term) this.arrivingRound = message.round;
    if (message.type !== "pre-vote" && message.type !== "request-vote") return;
    const key = `${message.type}-result ${message.term} ${peer}`;
    if (this.requests.get(key) !== "grantable")
      this.requests.set(key, this.objection(message) ?? "grantable");
  }

  received(): void {
    this.arrivingRound = undefined;
  }

  /** The node may take that as a hint that its leader has failed. */
  connectionClosed(): void {
    this.heard = undefined;
  }

  sending(message: PeerMessage, peer: string): void {
    const { type } = message;
    if (type === "heartbeat-result" && message.round === this.arrivingRound)
      this.heard = { at: this.now(), term: message.term };
    else if (type === "pre-vote" || type === "request-vote") {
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
