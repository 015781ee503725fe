import { assert, required } from "../base/assert.ts";
import type { NodeId } from "../base/brand.ts";
import { emptyLogEnd, type LogEnd } from "../base/entry.ts";
import { HighWaterMark } from "../base/high-water.ts";
import type { Micros } from "../base/units.ts";
import { DelayWindow, type Ticket } from "../io/delay-window.ts";
import type { Intake } from "../io/trace.ts";
import { CommitNotice } from "./commit-notice.ts";
import { AckTime } from "./delays.ts";

/**
 * - `probe`: the match point is unknown; one AppendEntries is in flight at a time.
 * - `replicate`: the match point is known; AppendEntries are pipelined up to the in-flight limits.
 */
export type ProgressState = "probe" | "replicate";

/** What a leader knows of one follower. Source: Raft figure 2, "volatile state on leaders". */
export class Progress {
  readonly peer: NodeId;
  /**
   * The follower has durably stored the leader's log up to here. Commitment is counted from it, so it never
   * decreases, and it does not outlive the term: another leader may have truncated those entries since.
   */
  matchIndex = -1;
  /**
   * The next entry to send. It is only a guess, which the follower checks, so safety does not depend on it.
   * It may fall to matchIndex or below when a follower that has restarted or found corruption rejects
   * entries.
   */
  nextIndex: number;
  /** Only `replicate` has messages in the ring below. `toProbe` empties it. */
  state: ProgressState = "probe";
  /**
   * In `probe`: a probe is in flight, or the leader is pausing, so no other is sent. False in `replicate`.
   */
  probeSent = false;
  /** In `probe`: a probe was rejected or may still be in transit, so the next one carries no entries. */
  isNextProbeEmpty = false;
  /**
   * The first index of the pending `load` effect; -1 if there is none. No entries are sent meanwhile, so the
   * ring still has space when the loaded ones arrive.
   */
  loadFirst = -1;
  /** The write mode that the follower last reported. */
  intake: Intake = "open";
  /**
   * The index in the follower's latest acknowledgement. Below matchIndex if it restarted or found corruption.
   */
  lastAckedIndex = -1;
  /** When the follower last responded in this term; until it does, when the leader began to track it. */
  heardAt: Micros;
  hasResponded = false;
  /**
   * The latest heartbeat round that it acknowledged. It never decreases, and never exceeds the leader's
   * round, or it would confirm a read that has yet to arrive.
   */
  roundAcked = 0;
  /** The highest commitIndex that was sent to it. */
  commitSent = -1;
  readonly commitNotice: CommitNotice = new CommitNotice();
  /** When the wait for an AppendEntries response started; Infinity if none is in flight. */
  waitingSince: Micros = Number.POSITIVE_INFINITY;
  readonly ackTime: AckTime = new AckTime();
  /** It has one ticket for each message in flight. */
  readonly window: DelayWindow = new DelayWindow();
  /** While messages are in flight: the end of the last one. */
  sentEnd: LogEnd = emptyLogEnd;
  readonly peakInFlightBytes: HighWaterMark = new HighWaterMark();
  /** The number of messages in the ring. Each has exactly one open ticket of `window`. */
  inFlightCount = 0;
  /**
   * A ring buffer of in-flight messages: the last index and the ticket of each. The indexes ascend from
   * `head`, so an acknowledgement always frees a prefix.
   */
  private readonly lastIndexes: Float64Array;
  private readonly tickets: Ticket[] = [];
  private head = 0;

  constructor(peer: NodeId, nextIndex: number, now: Micros, inFlightMessagesMax: number) {
    this.peer = peer;
    this.nextIndex = nextIndex;
    this.heardAt = now;
    this.lastIndexes = new Float64Array(inFlightMessagesMax);
  }

  get inFlightBytes(): number {
    return this.window.inFlightBytes;
  }

  get inFlightFull(): boolean {
    return this.inFlightCount === this.lastIndexes.length;
  }

  /** Records a pipelined message. The caller has checked `inFlightFull`. */
  sent(end: LogEnd, bytes: number, now: Micros): void {
    assert(this.state === "replicate", "messages are pipelined only once the match point is known");
    assert(!this.inFlightFull, "a message in flight is never overwritten");
    const at = (this.head + this.inFlightCount) % this.lastIndexes.length;
    this.lastIndexes[at] = end.index;
    this.tickets[at] = this.window.sent(bytes, now);
    this.inFlightCount += 1;
    this.sentEnd = end;
    this.nextIndex = end.index + 1;
    if (this.waitingSince === Number.POSITIVE_INFINITY) this.waitingSince = now;
  }

  /** Frees the in-flight messages covered by a response up to `matchIndex`. */
  private free(matchIndex: number, now: Micros): void {
    let freed = false;
    while (this.inFlightCount > 0 && (this.lastIndexes[this.head] as number) <= matchIndex) {
      this.window.completed(this.takeOldest(), now);
      freed = true;
    }
    if (freed) this.waitingSince = this.inFlightCount === 0 ? Number.POSITIVE_INFINITY : now;
  }

  private takeOldest(): Ticket {
    const ticket = required(this.tickets[this.head], "a message in flight has a ticket");
    this.head = (this.head + 1) % this.lastIndexes.length;
    this.inFlightCount -= 1;
    return ticket;
  }

  /**
   * The follower has checked the entries up to `index`, though it may not have them intact. Later entries may
   * be sent.
   */
  seen(index: number, now: Micros): void {
    this.ackTime.acknowledged(index, now);
    this.free(index, now);
    if (this.state === "probe" && this.probeSent && index >= this.nextIndex - 1) this.beginReplicating(index);
  }

  private beginReplicating(index: number): void {
    this.state = "replicate";
    this.isNextProbeEmpty = false;
    this.probeSent = false;
    this.clearInFlight();
    this.nextIndex = Math.max(this.nextIndex, index + 1);
  }

  /** Discards in-flight messages and probes for the match point, starting at `nextIndex`. */
  toProbe(nextIndex: number): void {
    this.state = "probe";
    this.nextIndex = nextIndex;
    this.probeSent = false;
    this.isNextProbeEmpty = false;
    this.clearInFlight();
  }

  /** Like `toProbe`, but waits for the retransmit timeout, because the last attempt just failed. */
  pause(nextIndex: number, now: Micros): void {
    this.ackTime.stopwatch.cancel();
    this.toProbe(nextIndex);
    this.probeSent = true;
    this.waitingSince = now;
  }

  private clearInFlight(): void {
    while (this.inFlightCount > 0) this.window.abandoned(this.takeOldest());
    this.waitingSince = Number.POSITIVE_INFINITY;
  }

  /** Handles an acknowledgement. @returns whether matchIndex advanced. */
  accepted(matchIndex: number, now: Micros): boolean {
    this.ackTime.acknowledged(matchIndex, now);
    this.free(matchIndex, now);
    if (this.state === "probe" && matchIndex >= this.nextIndex - 1) this.beginReplicating(matchIndex);
    if (this.state === "replicate") this.nextIndex = Math.max(this.nextIndex, matchIndex + 1);
    // Responses may be late or reordered; a stale one must not lower matchIndex.
    const grew = matchIndex > this.matchIndex;
    this.matchIndex = Math.max(this.matchIndex, matchIndex);
    return grew;
  }

  /** Whether a rejection refers to a message that is still outstanding. */
  isCurrentRejection(rejectedIndex: number): boolean {
    if (this.state === "probe") return this.probeSent && rejectedIndex === this.nextIndex - 1;
    return rejectedIndex > this.matchIndex && rejectedIndex < this.nextIndex;
  }
}
