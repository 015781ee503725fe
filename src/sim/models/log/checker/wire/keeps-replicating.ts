import { type Micros, millisecond, second } from "../../../../../core/base/units.ts";
import type { SimConnection } from "../../../../world/connection.ts";
import type { DurableLog } from "../files/durable-log.ts";
import type { Member } from "../model/cluster-model.ts";
import { acknowledgedIndex, type Fail, type MessageRule, nodeName, type PeerMessage } from "./peer-wire.ts";

/** The longest retransmit timeout, 5 s, on a clock that is 10% slow, and a margin. */
const waitMax: Micros = 6 * second;
/** Time counts only while responses keep arriving, so a pause or a partition adds no more than this. */
const responseGapMax: Micros = 100 * millisecond;

interface Follower {
  /** The highest index that it has acknowledged, or reported as seen, in this term. */
  reachedIndex: number;
  /** The index in its latest response. It is lower after a restart or a wipe. */
  reportedIndex: number;
  respondedAt: Micros;
  waited: Micros;
  /** The leader's count of failed reads at the last response. */
  failedReadCount: number;
}

/**
 * A leader keeps sending AppendEntries to a follower that responds to heartbeats and lacks entries. It does so even
 * if the follower drops them, or needs a snapshot. Time does not count while the leader may be waiting for its disk,
 * or has no connection for entries. Source: Raft §5.3, "the leader retries AppendEntries RPCs indefinitely".
 */
export class KeepsReplicating implements MessageRule {
  private readonly member: Member;
  private readonly log: DurableLog;
  private readonly now: () => Micros;
  private readonly fail: Fail;
  private term = 0;
  /** By node. */
  private readonly followers = new Map<string, Follower>();
  /** By node: the latest connection for entries on which the handshake was answered. */
  private readonly bulkConnections = new Map<string, SimConnection>();

  constructor(member: Member, log: DurableLog, now: () => Micros, fail: Fail) {
    this.member = member;
    this.log = log;
    this.now = now;
    this.fail = fail;
  }

  sending({ type }: PeerMessage, peer: string): void {
    if (type === "append-entries" || type === "refuse") this.resetWait(nodeName(peer));
  }

  receiving(message: PeerMessage, peer: string, end: SimConnection): void {
    const node = nodeName(peer);
    if (message.type === "welcome" && end.service === "peer-bulk" && this.bulkConnections.get(node) !== end) {
      this.bulkConnections.set(node, end);
      this.resetWait(node);
    }
    if (message.type !== "heartbeat-result" && message.type !== "append-entries-result") return;
    if (this.member.role !== "leader" || message.term !== this.member.term) return;
    const follower = this.followerOf(node);
    const seenIndex = "seenIndex" in message ? message.seenIndex : -1;
    const index = Math.max(acknowledgedIndex(message), seenIndex);
    // Any acknowledgement of a message in flight restarts the retransmit timeout.
    if (index !== follower.reportedIndex || message.type === "append-entries-result") this.resetWait(node);
    follower.reportedIndex = index;
    follower.reachedIndex = Math.max(follower.reachedIndex, index);
    if (message.type === "heartbeat-result") this.onHeartbeatResult(node, follower);
  }

  private onHeartbeatResult(node: string, follower: Follower): void {
    const { member } = this;
    const { disk } = this.log;
    const gap = Math.min(this.now() - follower.respondedAt, responseGapMax);
    const hasReadFailed = disk.failedReadCount > follower.failedReadCount;
    follower.respondedAt = this.now();
    follower.failedReadCount = disk.failedReadCount;
    const isConnected = this.bulkConnections.get(node)?.ended === false;
    if (
      follower.reachedIndex >= member.lastIndex ||
      !isConnected ||
      hasReadFailed ||
      this.mayBeUnableToRead()
    )
      this.resetWait(node);
    else if (disk.pendingCount === 0) follower.waited += gap;
    if (follower.waited > waitMax)
      this.fail(
        `stops replicating to ${node}, which responds and has reached index ${follower.reachedIndex} of ${member.lastIndex},`,
        `an AppendEntries within ${waitMax / millisecond} ms`,
        `it has sent none for ${Math.ceil(follower.waited / millisecond)} ms in which it was connected and its disk was idle`,
      );
  }

  /** A read waits for a truncation or a repair, and those may wait for disk space. */
  private mayBeUnableToRead(): boolean {
    const { disk, path } = this.log;
    return (
      this.member.state === "damaged" ||
      disk.filesDeletedExternally ||
      Number.isFinite(disk.freeBytesAt(path))
    );
  }

  private followerOf(node: string): Follower {
    if (this.term !== this.member.term) this.followers.clear();
    this.term = this.member.term;
    return this.followers.getOrInsertComputed(node, () => ({
      reachedIndex: -1,
      reportedIndex: -1,
      respondedAt: this.now(),
      waited: 0,
      failedReadCount: 0,
    }));
  }

  private resetWait(node: string): void {
    const follower = this.followers.get(node);
    if (follower !== undefined) follower.waited = 0;
  }
}
