import type { Entry } from "../base/entry.ts";
import type { Intake } from "../io/trace.ts";

/**
 * Messages between Raft peers. The connection (or the test harness) identifies the sender. The first entry
 * has index 0; -1 means "before the first entry".
 */
export type Message =
  | PreVote
  | PreVoteResult
  | RequestVote
  | RequestVoteResult
  | AppendEntries
  | AppendEntriesResult
  | Heartbeat
  | HeartbeatResult
  | TimeoutNow
  | ReadIndexRequest
  | ReadIndexResult;

/** Dissertation §9.6: would you vote for me in `term`? Changes no state of the receiver. */
export interface PreVote {
  readonly type: "pre-vote";
  /** The term that the sender would campaign in: its own plus one. */
  readonly term: number;
  readonly lastIndex: number;
  readonly lastTerm: number;
  /**
   * The sender does not accept client writes, and defers to any node that does and whose log is as up to
   * date.
   */
  readonly lowPriority?: true;
}

export interface PreVoteResult {
  readonly type: "pre-vote-result";
  /** If granted, the requested term. Otherwise the receiver's current term. */
  readonly term: number;
  readonly granted: boolean;
  /** Rejected because the receiver is a better candidate than the low-priority sender. */
  readonly veto?: true;
}

/** Raft §5.2. */
export interface RequestVote {
  readonly type: "request-vote";
  readonly term: number;
  readonly lastIndex: number;
  readonly lastTerm: number;
  /**
   * Set if the leader requested this election (TimeoutNow), so voters must not reject it because of a live
   * leader.
   */
  readonly transfer: boolean;
}

export interface RequestVoteResult {
  readonly type: "request-vote-result";
  readonly term: number;
  readonly granted: boolean;
}

/** Raft §5.3. Heartbeats are a separate message, because they use the control connection. */
export interface AppendEntries {
  readonly type: "append-entries";
  readonly term: number;
  readonly prevIndex: number;
  readonly prevTerm: number;
  /** chainCrc and end position at prevIndex, so the follower checks that both logs are equal up to there. */
  readonly prevChainCrc: number;
  readonly prevPos: number;
  readonly commitIndex: number;
  /** Consecutive, the first at prevIndex + 1; empty to probe. */
  readonly entries: readonly Entry[];
}

export type AppendEntriesResult = AppendAccepted | AppendRejected;

export interface AppendAccepted {
  readonly type: "append-entries-result";
  readonly term: number;
  readonly accepted: true;
  /** The receiver has durably stored the leader's log up to here. */
  readonly matchIndex: number;
  /**
   * The last index that the receiver has checked and synced, if corruption keeps matchIndex below it;
   * otherwise -1.
   */
  readonly seenIndex: number;
}

export interface AppendRejected {
  readonly type: "append-entries-result";
  readonly term: number;
  readonly accepted: false;
  /** The rejected prevIndex, which lets the leader recognize stale rejections. */
  readonly rejectedIndex: number;
  /**
   * Where the logs may still agree (§5.3's fast backtracking): the receiver's last index with a term at most prevTerm, and its
   * term there.
   */
  readonly hintIndex: number;
  readonly hintTerm: number;
}

export interface Heartbeat {
  readonly type: "heartbeat";
  readonly term: number;
  /** Never beyond the receiver's match index, so the receiver needs no log check. */
  readonly commitIndex: number;
  /** The heartbeat round within this term. A read waits for a round that started after it (ReadIndex). */
  readonly round: number;
}

export interface HeartbeatResult {
  readonly type: "heartbeat-result";
  readonly term: number;
  /** The heartbeat's round; 0 if it belongs to an earlier term. */
  readonly round: number;
  /** As in an accepted AppendEntriesResult; -1 when nothing of this leader's log was verified yet. */
  readonly matchIndex: number;
  /** The receiver's write mode; absent if it accepts client writes. */
  readonly intake?: Exclude<Intake, "open">;
}

/** Dissertation §3.10: campaign immediately, without a pre-vote. */
export interface TimeoutNow {
  readonly type: "timeout-now";
  readonly term: number;
}

/** Dissertation §6.4: a follower asks its leader for a read index. */
export interface ReadIndexRequest {
  readonly type: "read-index";
  readonly term: number;
  readonly request: number;
}

export interface ReadIndexResult {
  readonly type: "read-index-result";
  readonly term: number;
  readonly request: number;
  /** -1 if rejected; retry later. */
  readonly index: number;
}
