import type { AppendEvent, CommitEvent, TraceEvent } from "../../../../../core/io/trace.ts";
import type { Heartbeat } from "../../../../../core/raft/message.ts";
import type { Member } from "../model/cluster-model.ts";
import {
  type AppendHead,
  acknowledgedIndex,
  type Fail,
  type MessageRule,
  nodeName,
  type PeerMessage,
} from "./peer-wire.ts";

/**
 * Only the leader of a term replicates, and it announces only what it has committed. A follower obeys only the leader
 * of its current term, truncates only at a conflict, and commits only what that leader has announced.
 * Source: Raft figure 2, "AppendEntries RPC" and "Rules for Servers".
 */
export class ValidReplication implements MessageRule {
  private readonly member: Member;
  private readonly fail: Fail;
  /** The highest acknowledgement that has arrived from each node, in its latest term. */
  private readonly matches = new Map<string, { term: number; index: number }>();
  private arriving: AppendHead | Heartbeat | undefined;
  /** The terms that the log had at the indexes of the arriving entries. */
  private overlap: readonly number[] = [];
  private truncatedFrom: number | undefined;
  private announcedCommit = -1;

  constructor(member: Member, fail: Fail) {
    this.member = member;
    this.fail = fail;
  }

  receiving(message: PeerMessage, peer: string): void {
    const { type } = message;
    if (type === "append-entries" || type === "heartbeat") {
      this.arriving = message;
      this.announcedCommit = Math.max(this.announcedCommit, message.commitIndex);
      if (type === "append-entries" && message.prevIndex < this.member.lastIndex)
        this.overlap = this.member.terms.slice(message.prevIndex + 1, message.prevIndex + 1 + message.count);
    } else if (type === "append-entries-result" || type === "heartbeat-result") {
      const index = acknowledgedIndex(message);
      const match = this.matches.get(nodeName(peer));
      if (match === undefined || match.term < message.term)
        this.matches.set(nodeName(peer), { term: message.term, index });
      else if (match.term === message.term && index > match.index) match.index = index;
    }
  }

  received(): void {
    if (this.truncatedFrom !== undefined)
      this.fail(
        `truncates from index ${this.truncatedFrom}`,
        "a conflicting entry from the leader",
        "it appends none",
      );
    this.arriving = undefined;
  }

  sending(message: PeerMessage, peer: string): void {
    const { type } = message;
    if (type !== "append-entries" && type !== "heartbeat") return;
    const { member } = this;
    const fail = (expected: string, actual: string): void =>
      this.fail(`sends ${type} of term ${message.term} to ${peer}`, expected, actual);
    // A leader may step down in the turn in which it sends the message.
    if (member.term !== message.term || (member.role !== "leader" && member.leader !== ""))
      return fail("the leader of that term", `it is ${member.role} in term ${member.term}`);
    if (message.commitIndex > member.commitIndex)
      return fail(`a commit index up to its own, ${member.commitIndex}`, `it states ${message.commitIndex}`);
    if (type === "append-entries") return;
    const matchIndex = this.matchOf(nodeName(peer));
    if (message.commitIndex > matchIndex)
      fail(
        `a commit index up to ${matchIndex}, which that node has acknowledged`,
        `it states ${message.commitIndex}`,
      );
  }

  onEvent(event: TraceEvent): void {
    const { arriving } = this;
    if (
      event.kind === "append" &&
      this.member.role === "leader" &&
      event.entries[0]?.kind === "configuration"
    )
      this.checkPromotion(event.entries[0].index);
    if (arriving === undefined || this.member.role === "leader") return;
    if (event.kind === "truncate") this.truncatedFrom = event.from;
    else if (event.kind === "commit") this.onCommit(event);
    else if (event.kind === "append" && arriving.type === "append-entries") this.onAppend(event, arriving);
  }

  private onAppend({ term, entries: [first] }: AppendEvent, message: AppendHead): void {
    if (first === undefined) return;
    if (message.term !== term)
      this.fail(
        `appends index ${first.index}`,
        `a message of its current term ${term}`,
        `it is of term ${message.term}`,
      );
    const replacedTerm = this.overlap[first.index - message.prevIndex - 1];
    if (this.truncatedFrom !== undefined && replacedTerm === first.term)
      this.fail(
        `truncates from index ${this.truncatedFrom}`,
        "different terms at that index",
        `both logs have term ${replacedTerm}`,
      );
    this.truncatedFrom = undefined;
  }

  /** A learner gets a vote only once it has caught up. Source: dissertation §4.2.1. */
  private checkPromotion(index: number): void {
    const [list, before] = this.member.group.lists.in(this.member);
    if (list?.index !== index || before === undefined) return;
    for (const { member } of list.votes) {
      if (before.votes.some((vote) => vote.member === member)) continue;
      const matchIndex = this.matchOf(member.node);
      if (matchIndex < before.index)
        this.fail(
          `gives ${member.node} a vote`,
          `its acknowledgement of the member list at index ${before.index}`,
          `it has acknowledged ${matchIndex}`,
        );
    }
  }

  /** An upper bound. A response from a later term, which the node has ignored, hides those of this one. */
  private matchOf(node: string): number {
    const { term = 0, index = -1 } = this.matches.get(node) ?? {};
    return term > this.member.term ? Number.POSITIVE_INFINITY : term === this.member.term ? index : -1;
  }

  private onCommit({ index }: CommitEvent): void {
    if (index > this.announcedCommit)
      this.fail(
        `commits index ${index}`,
        "a leader's notice of that",
        `the highest one is for ${this.announcedCommit}`,
      );
  }
}
