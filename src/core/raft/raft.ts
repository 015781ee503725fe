import { unreachable } from "../base/assert.ts";
import type { GroupId, NodeId } from "../base/brand.ts";
import type { Entry, LogEnd } from "../base/entry.ts";
import type { Micros } from "../base/units.ts";
import type { Trace } from "../io/trace.ts";
import { commitAtStart } from "./commit.ts";
import type { RaftConfig, RaftRandom } from "./config.ts";
import {
  candidateLost,
  checkQuorum,
  electionTimeout,
  hardStateSaved,
  leaderLost,
  onPreVote,
  onPreVoteResult,
  onRequestVote,
  onRequestVoteResult,
  onTimeoutNow,
  startElectionTimer,
  stopParticipating,
} from "./election.ts";
import type { Effect, Participation, RaftEvent, RaftStart } from "./event.ts";
import { followerSynced, learnTerms, onAppendEntries, onHeartbeat, restored } from "./follower.ts";
import { assertOneLeader, checkStep, initialPreviousStep, type PreviousStep } from "./invariants.ts";
import type { Message } from "./message.ts";
import { confirmReads, forwardTick, onReadIndexResult, read, readForPeer } from "./read-index.ts";
import { setWriteMode } from "./read-only.ts";
import {
  beginRound,
  leaderSynced,
  loaded,
  probeStartIndex,
  propose,
  pump,
  pumpAll,
  retransmit,
  sendDelayedCommitIndexes,
} from "./replication.ts";
import { onAppendEntriesResult, onHeartbeatResult, onMatchAdvanced, stepDownIfStale } from "./responses.ts";
import { emitRoleChange, RaftState, saveHardState } from "./state.ts";
import { noteDelay, onStalled, retransmitTimeout, updateExtension } from "./timeouts.ts";
import { beginTransfer, settleTransfer, transferTick } from "./transfer.ts";
import { RaftView } from "./view.ts";
import { acceptsMessagesFrom, newProgress, onHandshake, traceMembers } from "./voters.ts";

export type { ProgressView, RaftView } from "./view.ts";

/**
 * One Raft node as a pure state machine: events in, effects out. It has no clock, disk, socket or randomness
 * of its own.
 * Source: Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm" (extended version), and
 * Ongaro's dissertation. Each rule is in the file named after its section.
 */
export class Raft {
  readonly view: RaftView;
  private readonly state: RaftState;
  private readonly previousStep: PreviousStep;
  private readonly committed: number;

  constructor(config: RaftConfig, start: RaftStart, random: RaftRandom, trace: Trace, group: GroupId) {
    this.state = new RaftState(config, start, random, trace, group);
    this.committed = start.commitIndex ?? -1;
    this.previousStep = initialPreviousStep(this.state);
    this.view = new RaftView(this.state);
  }

  /** Processes one event. Appends effects to `out` in the order in which they must be executed. */
  step(event: RaftEvent, out: Effect[]): void {
    const s = this.state;
    s.now = event.now;
    s.out = out;
    this.dispatch(event);
    saveHardState(s);
    checkStep(s, this.previousStep);
  }

  private dispatch(event: RaftEvent): void {
    const s = this.state;
    switch (event.type) {
      case "receive":
        if (event.from !== s.self && acceptsMessagesFrom(s, event.from))
          this.receive(event.from, event.message);
        return;
      case "propose":
        propose(s, event.request, event.contents, event.more ?? false);
        return;
      case "flush":
        pumpAll(s);
        return;
      case "synced":
        this.synced(event.index);
        return;
      case "saved":
        hardStateSaved(s);
        return;
      case "tick":
        this.tick();
        return;
      case "stalled":
        onStalled(s, event.span);
        return;
      case "round-trip":
        // A leader times its majority instead, so that one distant follower does not count.
        if (s.leader === "" || s.leader === event.peer) noteDelay(s, event.span);
        return;
      case "start":
        this.start();
        return;
      case "loaded":
        this.loaded(event.peer, event.before, event.entries);
        return;
      case "read":
        read(s, event.request);
        return;
      case "transfer":
        beginTransfer(s, event.request, event.to);
        return;
      case "peer-lost":
        this.peerLost(event.peer);
        return;
      case "peer-up":
        this.peerUp(event.peer);
        return;
      case "greeted":
        if (onHandshake(s, event.peer, event)) this.resetProgress(event.peer);
        return;
      case "peer-counts":
        this.peerCounts(event.peer, event.counts);
        return;
      case "intake":
        setWriteMode(s, event.intake);
        return;
      case "trimmed":
        s.log.trimmed(event.start);
        return;
      case "restored":
        restored(s, event.end, event.members);
        return;
      case "learned":
        learnTerms(s, event.records);
        return;
      case "participation":
        this.participate(event.participation, event.intactTo ?? Number.POSITIVE_INFINITY);
        return;
      default:
        unreachable(event);
    }
  }

  private receive(from: NodeId, m: Message): void {
    const s = this.state;
    switch (m.type) {
      case "append-entries":
        if (m.term === s.term) assertOneLeader(s);
        onAppendEntries(s, from, m);
        return;
      case "append-entries-result":
        onAppendEntriesResult(s, from, m);
        return;
      case "heartbeat":
        if (m.term === s.term) assertOneLeader(s);
        onHeartbeat(s, from, m);
        return;
      case "heartbeat-result":
        onHeartbeatResult(s, from, m);
        return;
      case "pre-vote":
        onPreVote(s, from, m);
        return;
      case "pre-vote-result":
        onPreVoteResult(s, from, m);
        return;
      case "request-vote":
        onRequestVote(s, from, m);
        return;
      case "request-vote-result":
        onRequestVoteResult(s, from, m);
        return;
      case "timeout-now":
        onTimeoutNow(s, from, m.term);
        return;
      case "read-index":
        stepDownIfStale(s, m.term);
        readForPeer(s, from, m.request);
        return;
      case "read-index-result":
        onReadIndexResult(s, from, m);
        return;
      default:
        unreachable(m);
    }
  }

  private synced(index: number): void {
    const s = this.state;
    if (!s.log.synced(index)) return;
    if (s.role === "leader") {
      leaderSynced(s);
      onMatchAdvanced(s);
    } else {
      followerSynced(s);
    }
  }

  private loaded(peer: NodeId, before: LogEnd, entries: readonly Entry[]): void {
    const progress = this.state.progress.get(peer);
    if (progress !== undefined && progress.loadFirst !== -1) loaded(this.state, progress, before, entries);
  }

  private start(): void {
    const s = this.state;
    startElectionTimer(s);
    if (s.members !== undefined) traceMembers(s);
    emitRoleChange(s, "start");
    commitAtStart(s, this.committed);
  }

  private tick(): void {
    const s = this.state;
    updateExtension(s);
    if (s.role !== "leader") {
      forwardTick(s);
      settleTransfer(s);
      if (s.now >= s.electionDeadline) electionTimeout(s);
      return;
    }
    if (s.now >= s.quorumDeadline) checkQuorum(s);
    if (s.role !== "leader") return;
    if (s.now >= s.heartbeatDeadline) beginRound(s);
    // The other voters were removed while these reads were pending, so no response will confirm them.
    if (s.voters.length === 1 && s.reads.length > 0) confirmReads(s);
    sendDelayedCommitIndexes(s);
    retransmit(s);
    transferTick(s);
  }

  private peerLost(peer: NodeId): void {
    const s = this.state;
    if (s.role === "follower" && peer === s.leader) leaderLost(s);
    candidateLost(s, peer);
    const progress = s.progress.get(peer);
    if (progress !== undefined) progress.pause(probeStartIndex(s, progress), s.now);
  }

  private peerUp(peer: NodeId): void {
    const s = this.state;
    const progress = s.progress.get(peer);
    if (progress === undefined) return;
    progress.toProbe(probeStartIndex(s, progress));
    pump(s, progress);
  }

  private peerCounts(peer: NodeId, peerCounts: boolean): void {
    const s = this.state;
    const configured = s.configurations.find(({ members }) => members === undefined);
    if (configured === undefined || configured.uncounted.has(peer) !== peerCounts) return;
    if (peerCounts) configured.uncounted.delete(peer);
    else configured.uncounted.add(peer);
    if (s.members === undefined) this.resetProgress(peer);
  }

  /** The peer has a different directory now, so its earlier acknowledgements no longer hold. */
  private resetProgress(peer: NodeId): void {
    const s = this.state;
    if (!s.progress.has(peer)) return;
    const progress = newProgress(s, peer);
    s.progress.set(peer, progress);
    pump(s, progress);
  }

  private participate(participation: Participation, intactTo: number): void {
    const s = this.state;
    s.intactTo = intactTo;
    s.participation = participation;
    if (participation === "none") stopParticipating(s);
  }

  /** The monotonic time of the next `tick`; Infinity if none is needed. An early or late tick is harmless. */
  deadline(): Micros {
    const s = this.state;
    if (s.role !== "leader") {
      const { forwarded, unconfirmedTransfer } = s;
      const due = Math.min(s.electionDeadline, unconfirmedTransfer?.deadline ?? Number.POSITIVE_INFINITY);
      return forwarded === undefined ? due : Math.min(due, forwarded.deadline, forwarded.resendAt);
    }
    let earliest = Math.min(s.heartbeatDeadline, s.quorumDeadline);
    for (const progress of s.progress.values()) {
      const retransmitAt = progress.waitingSince + retransmitTimeout(s, progress);
      earliest = Math.min(earliest, retransmitAt, progress.commitNotice.deadline);
    }
    if (s.transfer !== undefined) earliest = Math.min(earliest, s.transfer.deadline, s.transfer.sendAt);
    return earliest;
  }

  /**
   * The term at `index`: 0 for -1, undefined beyond the end. For a removed entry, the term of the last
   * removed one.
   */
  termAt(index: number): number | undefined {
    const { log } = this.state;
    return log.termAt(Math.max(index, log.start.index));
  }

  /** Whether the log may have this entry, so that a snapshot that ends with it would not replace the log. */
  mayContain(end: LogEnd): boolean {
    return this.state.log.mayContain(end);
  }

  /**
   * In-memory entries from `first` on, up to `bytesMax`, but at least one if any exists.
   * @returns undefined if `first` was evicted (read it from disk), or an empty list if it is beyond the end.
   */
  entriesFrom(first: number, bytesMax: number): readonly Entry[] | undefined {
    const { log } = this.state;
    if (first < log.windowFirst) return undefined;
    return first > log.lastIndex ? [] : log.slice(first, bytesMax, Number.MAX_SAFE_INTEGER);
  }
}
