import type { GroupId, NodeId } from "../base/brand.ts";
import { SlabAllocator } from "../base/bytes.ts";
import { HighWaterMark } from "../base/high-water.ts";
import { kibibyte, type Micros } from "../base/units.ts";
import type { BacklogEvent, Intake, Role, Trace } from "../io/trace.ts";
import type { RaftConfig, RaftRandom } from "./config.ts";
import { RecurringDelay, Stopwatch } from "./delays.ts";
import type { Effect, Participation, RaftStart } from "./event.ts";
import { RaftLog } from "./log.ts";
import type { Member } from "./members.ts";
import type { Message } from "./message.ts";
import type { Progress } from "./progress.ts";
import { silenceMax } from "./timeouts.ts";
import {
  type Configuration,
  type PeerHandshake,
  restoreConfigurations,
  staticConfiguration,
} from "./voters.ts";

/** The size of the blocks that small records share. */
const recordBlockBytes = 16 * kibibyte;

/** A linearizable read that waits for its heartbeat round at the leader. */
export interface PendingRead {
  /** The requester: a follower, or "" for a client of this node. */
  readonly from: NodeId | "";
  readonly request: number;
  /** commitIndex when the read was admitted. */
  readonly index: number;
  /** The heartbeat round, begun after the read, that confirms it. */
  readonly round: number;
}

/** Reads that were forwarded to the leader in one message. */
export interface ForwardedReads {
  readonly id: number;
  readonly requests: readonly number[];
  readonly deadline: Micros;
  resendAt: Micros;
}

export interface Transfer {
  readonly request: number;
  readonly to: NodeId;
  readonly deadline: Micros;
  /** When TimeoutNow is sent (again); Infinity while the target is behind. */
  sendAt: Micros;
}

/**
 * The state of one Raft node: a mutable record shared by the files in this folder. The invariants below hold
 * between two steps, and `checkStep` in `invariants.ts` asserts those that are cheap to check.
 */
export class RaftState {
  readonly config: RaftConfig;
  readonly self: NodeId;
  readonly group: GroupId;
  readonly random: RaftRandom;
  readonly trace: Trace;
  readonly log: RaftLog;

  /** The time and the effect list of the current `step`. */
  now: Micros = 0;
  out: Effect[] = [];

  /** The id of this node's data directory. */
  readonly directoryId: string;
  /** The latest handshake from each peer. */
  readonly handshakes: Map<NodeId, PeerHandshake> = new Map();
  /** The last two configurations in the log. The latest is in effect, and is cached in the fields below. */
  configurations: readonly Configuration[];
  /** The members according to the log; undefined until it contains a configuration. */
  members: readonly Member[] | undefined;
  /** Sorted. */
  voters: readonly NodeId[];
  /**
   * The nodes that this node replicates to as leader: the other members, and any that was just removed.
   * Sorted.
   */
  peers: readonly NodeId[];
  /** Peers whose votes and acknowledgements do not count. */
  uncounted: Set<NodeId>;

  /**
   * Never decreases, and is at least the term of the last entry. It is synced before any message that carries
   * it is sent, so a restart cannot take back a term that a peer has seen.
   */
  term: number;
  /** Set at most once per term, and synced with the term. Two candidates therefore cannot both win it. */
  votedFor: NodeId | "";
  /** Term or vote differ from the last `save`. */
  hardStateChanged = false;
  /** When the latest `save` was emitted; undefined once it is durable. */
  savingSince: Micros | undefined = undefined;
  /** How long the last one took. */
  saveTime: Micros = 0;

  /** Only `becomeFollower` ends a leadership, so it is the one place that clears the leader's state. */
  role: Role = "follower";
  /** The leader of the current term; "" if it is unknown. It is `self` while this node leads. */
  leader: NodeId | "" = "";
  participation: Participation = "full";
  /**
   * Never decreases, and never exceeds the log's last index. The entries up to it are never truncated. It may
   * exceed the durable index, because a majority need not include this node.
   */
  commitIndex = -1;
  /** Record bytes up to commitIndex; a lower bound if the exact value is unknown. */
  committedPos = 0;

  /**
   * As a follower: the highest index that was checked against the leader's log in this term; -1 for none.
   * Later entries may come from an earlier leader, so the node neither acknowledges nor commits them.
   */
  verifiedIndex = -1;
  /** As a follower: the last index compared with this term's leader, to the extent that corruption allows. */
  seenIndex = -1;
  /** As a follower: the highest commit index received from a leader. It may be beyond the local log. */
  leaderCommit = -1;
  /** The write mode: whether this node accepts client entries. */
  intake: Intake = "open";
  /** Consecutive vetoes that this node has accepted as a low-priority pre-candidate. */
  vetoCount = 0;
  /**
   * The last index before any corruption. Nothing after it is acknowledged: an unreadable copy must not count
   * towards a majority.
   */
  intactTo: number = Number.POSITIVE_INFINITY;
  /** As a follower: the highest match that was sent to the leader of this term. */
  sentMatchIndex = -1;
  /** As a follower: the seen index that was last sent to the leader. */
  sentSeenIndex = -1;
  leaderHeardAt: Micros = Number.NEGATIVE_INFINITY;

  electionDeadline: Micros = Number.POSITIVE_INFINITY;
  /** The election timer was shortened by a hint that the leader is gone. */
  hinted = false;
  readonly delays: RecurringDelay = new RecurringDelay();
  /** What those delays add to the election timeouts. */
  timeoutExtension: Micros = 0;
  /** A deadline was postponed because this process stalled, and no leader or quorum has been heard since. */
  isStallExcused = false;
  /** This node has voted, and its election timer is waiting for the result. */
  awaitsResult = false;
  /** Consecutive elections in which this node voted and no leader appeared in time. */
  failedElections = 0;
  /** The key for the next random value. */
  randomCounter = 0;
  /**
   * Voters that granted the vote or pre-vote in the current campaign. A candidate is among them only once its
   * own vote is synced.
   */
  readonly votes: Set<NodeId> = new Set();
  /** As a pre-candidate: the votes of its campaign in the current term, which has timed out. */
  earlierVotes: readonly NodeId[] = [];

  /** As a leader: the allocator for new records. */
  readonly allocator: SlabAllocator = new SlabAllocator(recordBlockBytes);
  /**
   * As a leader: the index of this term's no-op; -1 otherwise. Until it is committed, the leader's commit
   * index may be lower than its predecessor's, so reads wait.
   */
  termStart = -1;
  /**
   * As a leader: one for each peer, in the order of `peers`. Empty otherwise, so that no acknowledgement from
   * an earlier term counts.
   */
  readonly progress: Map<NodeId, Progress> = new Map();
  heartbeatDeadline: Micros = Number.POSITIVE_INFINITY;
  /** When the leader next checks that a majority is still responding. */
  quorumDeadline: Micros = Number.POSITIVE_INFINITY;
  /** As a leader: when the local disk started to lag; Infinity if it is not lagging. */
  diskBehindSince: Micros = Number.POSITIVE_INFINITY;
  /** As a leader: times the local disk. */
  readonly ownSync: Stopwatch = new Stopwatch();
  /** How long the followers took to commit the entry that it times; Infinity until they have. */
  followersSyncTime: Micros = Number.POSITIVE_INFINITY;
  /** The total duration of consecutive local syncs that were far slower than that. */
  slowSyncsTime: Micros = 0;
  /** As a leader: times heartbeat rounds until a majority has responded. */
  readonly roundTime: Stopwatch = new Stopwatch();
  /** As a leader: a majority has responded in this term to a request that was sent at this time. */
  confirmedAt: Micros = Number.NEGATIVE_INFINITY;
  /** Heartbeat rounds begun in this term. */
  round = 0;
  transfer: Transfer | undefined = undefined;
  /**
   * A transfer whose TimeoutNow was sent and after which a newer term began. Its result is reported once the
   * new leader is known.
   */
  unconfirmedTransfer: Transfer | undefined = undefined;

  readonly peakReads: HighWaterMark = new HighWaterMark();
  readonly peakUncommittedBytes: HighWaterMark = new HighWaterMark();
  readonly peakUnsyncedBytes: HighWaterMark = new HighWaterMark();
  /** Reads that came before the leader committed an entry of its term. */
  earlyReads: { readonly from: NodeId | ""; readonly request: number }[] = [];
  /** Reads in the order of their rounds. */
  reads: PendingRead[] = [];
  /**
   * As a follower: the reads forwarded to the leader, and those that arrived while that request was in
   * flight.
   */
  forwarded: ForwardedReads | undefined = undefined;
  readsToForward: number[] = [];
  lastForward = 0;

  /** A scratch array for quorum arithmetic, with one value per voter. */
  readonly reached: number[] = [];

  constructor(config: RaftConfig, start: RaftStart, random: RaftRandom, trace: Trace, group: GroupId) {
    this.config = config;
    this.self = config.self;
    this.group = group;
    this.random = random;
    this.trace = trace;
    this.log = new RaftLog(start.end, start.terms, start.start);
    this.directoryId = start.directory ?? "";
    const voters = staticConfiguration(config.voters);
    this.configurations = [voters];
    this.voters = voters.voters;
    this.uncounted = voters.uncounted;
    this.peers = config.voters.filter((voter) => voter !== config.self);
    this.term = start.hardState.term;
    this.votedFor = start.hardState.votedFor;
    if (start.end.term > this.term) {
      // Entries of a newer term became durable before the term itself did. No vote can have been sent in that
      // term, because a vote is durable before it is sent.
      this.term = start.end.term;
      this.votedFor = "";
      this.hardStateChanged = true;
    }
    if (start.members !== undefined && start.members.length > 0) restoreConfigurations(this, start.members);
  }
}

/** Leader only: whether the follower has responded recently. */
export function isActive(s: RaftState, progress: Progress): boolean {
  return s.now - progress.heardAt < silenceMax(s);
}

/**
 * Emits a `save` if term or vote changed. Called before every message or entry that depends on them, and
 * after each step.
 */
export function saveHardState(s: RaftState): void {
  if (!s.hardStateChanged) return;
  s.hardStateChanged = false;
  s.savingSince = s.now;
  s.out.push({ type: "save", hardState: { term: s.term, votedFor: s.votedFor } });
}

export function send(s: RaftState, to: NodeId, message: Message): void {
  saveHardState(s);
  s.out.push({ type: "send", to, message });
}

/** Notifies the driver that the role, term or known leader changed. */
export function emitRoleChange(s: RaftState, reason: string): void {
  s.out.push({ type: "role", reason });
  s.trace.emit({
    kind: "role",
    node: s.self,
    group: s.group,
    term: s.term,
    role: s.role,
    leader: s.leader,
    lastIndex: s.log.lastIndex,
    reason,
  });
}

/**
 * Traces this node's vote for itself. The driver traces a vote for another node when the response is sent.
 */
export function traceOwnVote(s: RaftState): void {
  s.trace.emit({ kind: "vote", node: s.self, group: s.group, term: s.term, candidate: s.self });
}

/** A new term began: nothing has been verified against its leader's log or acknowledged yet. */
export function resetVerification(s: RaftState): void {
  s.verifiedIndex = -1;
  s.sentMatchIndex = -1;
  s.seenIndex = -1;
  s.sentSeenIndex = -1;
  s.leaderHeardAt = Number.NEGATIVE_INFINITY;
}

/** Traces that this node acknowledges the current leader's log up to `index`. */
export function traceMatch(s: RaftState, index: number): void {
  if (!s.trace.detailed) return;
  s.trace.emit({ kind: "match", node: s.self, group: s.group, term: s.term, index });
}

/** Traces a queue's size if it is a new maximum. `last` is the size of the latest item. */
export function traceBacklog(
  s: RaftState,
  peak: HighWaterMark,
  { what, size, last }: Pick<BacklogEvent, "what" | "size" | "last">,
): void {
  if (!s.trace.detailed || !peak.rises(size)) return;
  s.trace.emit({ kind: "backlog", node: s.self, group: s.group, what, size, last });
}

/** Collects one value per voter, including this node, as input for `quorumValue`. */
export function voterValues(
  s: RaftState,
  own: number,
  none: number,
  valueOfFollower: (progress: Progress) => number,
  { voters, uncounted }: Pick<Configuration, "voters" | "uncounted"> = s,
): number[] {
  const { reached } = s;
  reached.length = voters.length;
  for (let i = 0; i < voters.length; i++) {
    const voter = voters[i] as NodeId;
    const progress = s.progress.get(voter);
    if (voter === s.self) reached[i] = own;
    // An uncounted peer is still a voter, so it does not reduce the quorum size.
    else reached[i] = progress === undefined || uncounted.has(voter) ? none : valueOfFollower(progress);
  }
  return reached;
}
