import type { NodeId } from "../base/brand.ts";
import type { TermRun } from "../base/entry.ts";
import type { Micros } from "../base/units.ts";
import type { Intake, Role } from "../io/trace.ts";
import { majorityHasSpace } from "./disk-space.ts";
import type { Participation } from "./event.ts";
import type { Member } from "./members.ts";
import type { ProgressState } from "./progress.ts";
import { isActive, type RaftState } from "./state.ts";
import { bestTransferee } from "./transfer.ts";
import { counts, isListed } from "./voters.ts";

/** The leader's view of one follower. */
export interface ProgressView {
  readonly matchIndex: number;
  /** Its latest acknowledgement. Below matchIndex if it restarted or found corruption. */
  readonly lastAckedIndex: number;
  readonly nextIndex: number;
  /** Whether the follower responded to this leader within the election timeout. */
  readonly active: boolean;
  /** Whether it has yet to respond to this leader, and still has time to. */
  readonly isAwaited: boolean;
  readonly intake: Intake;
  /** `load`: waiting for entries to be read from disk. */
  readonly state: ProgressState | "load";
}

/** A live, read-only view of the Raft state. */
export class RaftView {
  private readonly state: RaftState;

  constructor(state: RaftState) {
    this.state = state;
  }

  get role(): Role {
    return this.state.role;
  }

  get term(): number {
    return this.state.term;
  }

  get votedFor(): NodeId | "" {
    return this.state.votedFor;
  }

  /** "" while unknown. */
  get leader(): NodeId | "" {
    return this.state.leader;
  }

  get participation(): Participation {
    return this.state.participation;
  }

  get voters(): readonly NodeId[] {
    return this.state.voters;
  }

  /** The latest configuration in the log, committed or not; undefined if there is none. */
  get members(): readonly Member[] | undefined {
    return this.state.members;
  }

  /** The index of the latest configuration entry; -1 if there is none. */
  get membersIndex(): number {
    return this.state.configurations[this.state.configurations.length - 1]?.index ?? -1;
  }

  /** Whether the latest configuration is not yet known to be committed. */
  get isChanging(): boolean {
    return this.membersIndex > this.state.commitIndex;
  }

  /** The other members, and any that was just removed. Sorted. */
  get peers(): readonly NodeId[] {
    return this.state.peers;
  }

  /** Whether this node's directory is a voter in the latest configuration of its log. */
  get listed(): boolean {
    return isListed(this.state);
  }

  /** Whether a node's votes and acknowledgements count. */
  counts(node: NodeId): boolean {
    return counts(this.state, node);
  }

  get commitIndex(): number {
    return this.state.commitIndex;
  }

  get lastIndex(): number {
    return this.state.log.lastIndex;
  }

  get lastTerm(): number {
    return this.state.log.lastTerm;
  }

  /** The chainCrc of the last entry. */
  get chainCrc(): number {
    return this.state.log.chainCrc;
  }

  /** Record bytes of the whole log. */
  get endPos(): number {
    return this.state.log.endPos;
  }

  get durableIndex(): number {
    return this.state.log.durableIndex;
  }

  /** The highest commit index that this node has heard of. */
  get knownCommit(): number {
    return Math.max(this.state.leaderCommit, this.state.commitIndex);
  }

  /** Index of the no-op with which this leader's term began; -1 unless it leads. */
  get termStart(): number {
    return this.state.termStart;
  }

  /**
   * No later leader was elected before this time, whatever the members' timeouts are: a majority was still in
   * this leader's term afterwards. Infinity for the only voter, and -Infinity unless this node leads.
   */
  get confirmedAt(): Micros {
    const { role, self, voters, confirmedAt } = this.state;
    if (role !== "leader") return Number.NEGATIVE_INFINITY;
    return voters.length === 1 && voters[0] === self ? Number.POSITIVE_INFINITY : confirmedAt;
  }

  /** The target of the current leadership transfer; "" if there is none. */
  get transferee(): NodeId | "" {
    return this.state.transfer?.to ?? "";
  }

  /** Leader only: the best target for a transfer; "" if there is none. */
  get bestTransferee(): NodeId | "" {
    return bestTransferee(this.state);
  }

  /** The write mode: whether this node accepts client entries. */
  get intake(): Intake {
    return this.state.intake;
  }

  /** Leader only: whether a majority of voters has disk space for new entries. */
  get majorityHasSpace(): boolean {
    return majorityHasSpace(this.state);
  }

  /** The terms of the log's entries, in order. */
  get terms(): readonly TermRun[] {
    return this.state.log.terms;
  }

  /** First index in memory. */
  get windowFirst(): number {
    return this.state.log.windowFirst;
  }

  /** Record bytes in memory. */
  get windowBytes(): number {
    return this.state.log.windowBytes;
  }

  /** Record bytes that are not durable yet. */
  get unsyncedBytes(): number {
    return this.state.log.unsyncedBytes;
  }

  /** Record bytes that are not known to be committed. */
  get uncommittedBytes(): number {
    return this.state.log.endPos - this.state.committedPos;
  }

  /** @returns undefined unless this node leads and `peer` is another voter. */
  progress(peer: NodeId): ProgressView | undefined {
    const progress = this.state.progress.get(peer);
    if (progress === undefined) return undefined;
    return {
      matchIndex: progress.matchIndex,
      lastAckedIndex: Math.min(progress.matchIndex, progress.lastAckedIndex),
      nextIndex: progress.nextIndex,
      active: progress.hasResponded && isActive(this.state, progress),
      isAwaited: !progress.hasResponded && isActive(this.state, progress),
      intake: progress.intake,
      state: progress.loadFirst === -1 ? progress.state : "load",
    };
  }
}
