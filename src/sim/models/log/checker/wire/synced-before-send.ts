import type { Hello } from "../../../../../core/node/peers/peer-frame.ts";
import type { DurableLog } from "../files/durable-log.ts";
import type { Member } from "../model/cluster-model.ts";
import { acknowledgedIndex, type Fail, type MessageRule, nodeName, type PeerMessage } from "./peer-wire.ts";

/**
 * The term, the vote, the entries and the bootstrap stage that a message asserts are on the sender's disk.
 * Source: Raft figure 2, persistent state; dissertation §3.8.
 */
export class SyncedBeforeSend implements MessageRule {
  private readonly member: Member;
  private readonly log: DurableLog;
  private readonly fail: Fail;
  /** The term that the disk had when it was last read. */
  private syncedTerm = 0;

  constructor(member: Member, log: DurableLog, fail: Fail) {
    this.member = member;
    this.log = log;
    this.fail = fail;
  }

  sending(message: PeerMessage, peer: string): void {
    if (this.log.disk.filesDeletedExternally) return;
    if ("hello" in message) return this.checkStage(message.hello, peer);
    // The term of a pre-vote is hypothetical.
    if (!("term" in message) || message.type === "pre-vote" || message.type === "pre-vote-result") return;
    const { type, term } = message;
    const { node, syncedIndex } = this.member;
    const vote =
      type === "request-vote"
        ? node
        : type === "request-vote-result" && message.granted
          ? nodeName(peer)
          : "";
    if (vote !== "" || term > this.syncedTerm) this.checkHardState(`sends ${type} to ${peer}`, term, vote);
    const index = acknowledgedIndex(message);
    if (index > syncedIndex)
      this.fail(
        `acknowledges index ${index} to ${peer}`,
        "a log that is synced that far",
        `it is synced up to ${syncedIndex}`,
      );
  }

  private checkHardState(action: string, term: number, vote: string): void {
    const { term: syncedTerm = 0, votedFor = "" } = this.log.meta?.meta ?? {};
    this.syncedTerm = syncedTerm;
    if (syncedTerm > term || (syncedTerm === term && (vote === "" || vote === votedFor))) return;
    this.fail(
      action,
      `term ${term}${vote && ` and the vote for ${vote}`} on its disk`,
      `that has term ${syncedTerm} and the vote for ${votedFor || "no node"}`,
    );
  }

  private checkStage({ stage, cluster }: Hello, peer: string): void {
    const saved = this.log.identity;
    if (stage === "empty" || saved === undefined) return;
    if (saved.cluster !== cluster || (stage === "active" && saved.stage === "adopted"))
      this.fail(`greets ${peer}`, `the announced stage ${stage} on its disk`, `that has ${saved.stage}`);
  }
}
