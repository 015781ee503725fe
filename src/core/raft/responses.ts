import type { NodeId } from "../base/brand.ts";
import { commitByCounting } from "./commit.ts";
import { updateDiskLag } from "./disk-lag.ts";
import { becomeFollower } from "./election.ts";
import type { AppendEntriesResult, AppendRejected, HeartbeatResult } from "./message.ts";
import type { Progress } from "./progress.ts";
import { admitEarlyReads, confirmedRound, confirmReads } from "./read-index.ts";
import { noteWriteMode, transferIfUnfit } from "./read-only.ts";
import { broadcastCommitIndex, pump, pumpAll, sendCommitIndex } from "./replication.ts";
import { isActive, type RaftState } from "./state.ts";
import { noteDelay } from "./timeouts.ts";
import { continueTransfer } from "./transfer.ts";
import { releaseRemoved } from "./voters.ts";

/** The leader's handling of follower responses. The sending side is in `replication.ts`. */

/** Raft §5.1: a higher term in any response makes a leader or candidate step down. */
export function stepDownIfStale(s: RaftState, term: number): void {
  if (term <= s.term) return;
  becomeFollower(s, term, "", "higher-term");
}

/** Returns the responder's progress, or undefined if the response is not for this leader's term. */
function progressOfResponder(s: RaftState, from: NodeId, term: number): Progress | undefined {
  stepDownIfStale(s, term);
  if (s.role !== "leader" || term !== s.term) return undefined;
  const progress = s.progress.get(from);
  if (progress === undefined) return undefined;
  // An outage says nothing about the speed of its disk.
  if (!isActive(s, progress)) progress.ackTime.stopwatch.cancel();
  progress.heardAt = s.now;
  progress.hasResponded = true;
  return progress;
}

export function onAppendEntriesResult(s: RaftState, from: NodeId, m: AppendEntriesResult): void {
  const progress = progressOfResponder(s, from, m.term);
  if (progress === undefined) return;
  if (!m.accepted) return backtrack(s, progress, m);
  // The follower accepted, though corruption may keep it from acknowledging. Conflicting entries after this
  // point are truncated only by a message that carries entries.
  progress.isNextProbeEmpty = false;
  // If these entries counted as in flight until the repair, they could fill the window and block the
  // conflicting entry.
  if (m.seenIndex <= s.log.lastIndex) progress.seen(m.seenIndex, s.now);
  progress.lastAckedIndex = m.matchIndex;
  acknowledge(s, progress, m.matchIndex);
}

export function onHeartbeatResult(s: RaftState, from: NodeId, m: HeartbeatResult): void {
  const progress = progressOfResponder(s, from, m.term);
  if (progress === undefined) return;
  if (m.round > progress.roundAcked && m.round <= s.round) {
    progress.roundAcked = m.round;
    if (m.round >= s.roundTime.target) timeRound(s);
    if (s.reads.length > 0) confirmReads(s);
  }
  if (m.matchIndex >= 0) acknowledge(s, progress, m.matchIndex);
  if (m.matchIndex !== progress.lastAckedIndex) reprobeAfterRestart(s, progress, m.matchIndex);
  else if (m.matchIndex === -1) probeSeenIndex(s, progress);
  progress.lastAckedIndex = m.matchIndex;
  noteWriteMode(s, from, m.intake ?? "open");
  transferIfUnfit(s);
}

function timeRound(s: RaftState): void {
  const elapsed = s.roundTime.stop(confirmedRound(s), s.now);
  if (elapsed === undefined) return;
  s.confirmedAt = s.now - elapsed;
  s.isStallExcused = false;
  noteDelay(s, elapsed);
}

/** The follower has durably stored this leader's log up to `matchIndex`. */
function acknowledge(s: RaftState, progress: Progress, matchIndex: number): void {
  // No follower can be ahead of its leader, so a larger index belongs to a response meant for another leader.
  if (matchIndex <= s.log.lastIndex && progress.accepted(matchIndex, s.now)) {
    onMatchAdvanced(s);
    continueTransfer(s, progress);
  }
  pump(s, progress);
  sendCommitIndex(s, progress);
  if (s.members !== undefined) releaseRemoved(s, progress);
}

/** A follower's match index or the leader's durable index advanced, so more entries may commit. */
export function onMatchAdvanced(s: RaftState): void {
  if (!commitByCounting(s)) return;
  updateDiskLag(s);
  transferIfUnfit(s);
  admitEarlyReads(s);
  pumpAll(s);
  broadcastCommitIndex(s);
}

/** Raft §5.3, last paragraphs: the logs differ, so backtrack by whole terms to where they may agree. */
function backtrack(s: RaftState, p: Progress, m: AppendRejected): void {
  if (!p.isCurrentRejection(m.rejectedIndex)) return;
  p.ackTime.rejected();
  const { start } = s.log;
  if (m.rejectedIndex <= start.index) {
    // Probe again periodically until a snapshot has caught the follower up.
    p.pause(start.index + 1, s.now);
    p.isNextProbeEmpty = true;
    s.out.push({ type: "behind", peer: p.peer });
    return;
  }
  // The hint is the follower's last index with a term up to prevTerm. Next, try our last index with a term up
  // to the hint's.
  const guess = s.log.lastIndexWithTermAtMost(Math.min(m.hintIndex, m.rejectedIndex), m.hintTerm);
  const agreed = Math.max(
    m.rejectedIndex > p.matchIndex ? Math.max(guess, p.matchIndex) : guess,
    start.index,
  );
  p.toProbe(agreed + 1);
  p.isNextProbeEmpty = agreed !== p.matchIndex;
  pump(s, p);
}

/** A heartbeat response shows that the follower restarted and lost its verified index. Probe again. */
function reprobeAfterRestart(s: RaftState, p: Progress, matchIndex: number): void {
  if (matchIndex >= p.matchIndex || p.state === "probe" || p.inFlightCount > 0) return;
  p.toProbe(p.matchIndex + 1);
  pump(s, p);
}

/**
 * A log that is corrupt from its first entry acknowledges -1 both before and after a restart. Only an empty
 * AppendEntries shows whether the follower still has its seenIndex: one that restarted or was repaired
 * responds differently.
 */
function probeSeenIndex(s: RaftState, p: Progress): void {
  if (p.state === "probe" || p.inFlightCount > 0 || p.nextIndex === 0) return;
  p.toProbe(p.nextIndex);
  p.isNextProbeEmpty = true;
  pump(s, p);
}
