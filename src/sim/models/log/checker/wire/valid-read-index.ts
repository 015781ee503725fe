import type { TraceEvent } from "../../../../../core/io/trace.ts";
import type { HeartbeatResult, ReadIndexResult } from "../../../../../core/raft/message.ts";
import { listOrNone } from "../../../../engine/precondition.ts";
import type { Member } from "../model/cluster-model.ts";
import { type Fail, type MessageRule, nodeName, type PeerMessage } from "./peer-wire.ts";

/** What a process had sent and committed when a read reached it. */
interface Arrival {
  readonly round: number;
  readonly commitIndex: number;
}

/**
 * A leader confirms a read only after it has committed an entry of its term. The index is at least the commit index at
 * the read's arrival, and a majority has answered a heartbeat that was sent after that. A follower uses the leader's
 * response to its latest request, which it first sent after the read arrived, and does not reuse request ids after a
 * restart. It acknowledges only rounds of the term that its response states.
 * Source: Raft §8; dissertation §6.4.
 */
export class ValidReadIndex implements MessageRule {
  private readonly member: Member;
  private readonly firstRequests: Set<number>;
  private readonly fail: Fail;
  /** The term to which the next three fields belong. */
  private term = 0;
  private sentRound = 0;
  private readonly answeredRounds = new Map<string, number>();
  /** The state at the first arrival of each process's latest request. */
  private readonly arrivals = new Map<string, Arrival & { readonly request: number }>();
  /** The reads of its own clients, each with the last request that it had sent to the leader before. */
  private readonly ownReads = new Map<number, Arrival & { readonly forwarded: number }>();
  /** By term, the latest heartbeat round that it has received. */
  private readonly receivedRounds = new Map<number, number>();
  private latestRequest = 0;
  private arriving: ReadIndexResult | undefined;

  /** @param firstRequests the first request of each earlier start of the member. This start adds its own. */
  constructor(member: Member, firstRequests: Set<number>, fail: Fail) {
    this.member = member;
    this.firstRequests = firstRequests;
    this.fail = fail;
  }

  private enterTerm(): void {
    if (this.term === this.member.term) return;
    this.term = this.member.term;
    this.sentRound = 0;
    this.answeredRounds.clear();
    this.arrivals.clear();
  }

  receiving(message: PeerMessage, peer: string): void {
    this.enterTerm();
    if (message.type === "read-index-result") this.arriving = message;
    else if (message.type === "heartbeat")
      this.receivedRounds.set(
        message.term,
        Math.max(message.round, this.receivedRounds.get(message.term) ?? 0),
      );
    else if (message.type === "heartbeat-result" && message.term === this.term)
      this.answeredRounds.set(
        nodeName(peer),
        Math.max(message.round, this.answeredRounds.get(nodeName(peer)) ?? 0),
      );
    else if (message.type === "read-index" && message.request > (this.arrivals.get(peer)?.request ?? 0))
      this.arrivals.set(peer, { request: message.request, ...this.arrival() });
  }

  private arrival(): Arrival {
    return { round: this.sentRound, commitIndex: this.member.commitIndex };
  }

  received(): void {
    this.arriving = undefined;
  }

  sending(message: PeerMessage, peer: string): void {
    this.enterTerm();
    if (message.type === "heartbeat") this.sentRound = Math.max(this.sentRound, message.round);
    else if (message.type === "heartbeat-result") this.checkRound(message, peer);
    else if (message.type === "read-index") this.checkRequest(message.request, peer);
    else if (message.type === "read-index-result" && message.index >= 0) this.checkResponse(message, peer);
  }

  onEvent(event: TraceEvent): void {
    if (event.kind !== "read-arrived" && event.kind !== "read") return;
    this.enterTerm();
    if (event.kind === "read-arrived")
      return void this.ownReads.set(event.request, { forwarded: this.latestRequest, ...this.arrival() });
    const { term, index, request = -1 } = event;
    const arrival = this.ownReads.get(request);
    this.ownReads.delete(request);
    if (this.member.role !== "leader") return this.checkForwarded(index, arrival?.forwarded ?? 0);
    this.checkOwnTerm(term, index);
    if (arrival !== undefined) this.checkConfirmed(`confirms a read at index ${index}`, index, arrival);
  }

  private checkRequest(request: number, peer: string): void {
    const isFirst = this.latestRequest === 0;
    this.latestRequest = request;
    if (!isFirst) return;
    if (this.firstRequests.has(request))
      this.fail(
        `forwards its first read to ${peer} as request ${request}`,
        "a request id that no late response can have",
        "it used that id before its restart",
      );
    this.firstRequests.add(request);
  }

  private checkRound({ term, round }: HeartbeatResult, peer: string): void {
    const received = this.receivedRounds.get(term) ?? 0;
    if (round > received)
      this.fail(
        `acknowledges heartbeat round ${round} of term ${term} to ${peer}`,
        "a heartbeat of that round and term",
        received === 0 ? "it has received none in that term" : `its latest in that term is round ${received}`,
      );
  }

  private checkForwarded(index: number, forwardedBefore: number): void {
    const { arriving, latestRequest } = this;
    if (arriving !== undefined && arriving.request <= forwardedBefore)
      this.fail(
        `confirms a read at index ${index}`,
        "the response to a request that it first sent after the read arrived",
        `it had sent request ${arriving.request} before`,
      );
    if (arriving !== undefined && arriving.request >= latestRequest && arriving.index <= index) return;
    const actual = arriving
      ? `it has received index ${arriving.index} for request ${arriving.request}`
      : "none has arrived";
    this.fail(
      `confirms a read at index ${index}`,
      `the leader's response to request ${latestRequest}`,
      actual,
    );
  }

  private checkOwnTerm(term: number, index: number): void {
    const entryTerm = this.member.termAt(index);
    if (entryTerm !== term)
      this.fail(
        `confirms a read at index ${index}`,
        `a committed entry of its own term ${term}`,
        `that one has term ${entryTerm}`,
      );
  }

  private checkResponse({ term, index, request }: ReadIndexResult, peer: string): void {
    this.checkOwnTerm(term, index);
    const arrival = this.arrivals.get(peer);
    if (arrival?.request === request) this.checkConfirmed(`confirms a read of ${peer}`, index, arrival);
  }

  private checkConfirmed(action: string, index: number, arrival: Arrival): void {
    const { member, answeredRounds } = this;
    if (index < arrival.commitIndex)
      this.fail(action, `index ${arrival.commitIndex} or later`, `it states ${index}`);
    const { voters, majority } = member.group.lists.votersBy(member);
    const confirming = voters.filter(
      (voter) => voter === member || (answeredRounds.get(voter.node) ?? 0) > arrival.round,
    );
    if (confirming.length < majority)
      this.fail(
        action,
        `${majority} voters to answer a heartbeat round after ${arrival.round}`,
        `only these have: ${listOrNone(confirming.map(({ node }) => node))}`,
      );
  }
}
