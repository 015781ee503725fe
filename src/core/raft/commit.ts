import { quorumValue } from "../base/quorum.ts";
import { assertCommitsOwnTerm } from "./invariants.ts";
import type { Progress } from "./progress.ts";
import { type RaftState, voterValues } from "./state.ts";
import { previousConfiguration } from "./voters.ts";

function matchOf(progress: Progress): number {
  return progress.matchIndex;
}

/**
 * The highest index stored on a majority. During a membership change, on majorities of both configurations.
 */
function majorityMatch(s: RaftState): number {
  // Like any other node, the leader counts only the entries that its disk has synced (dissertation §10.2.1).
  const own = s.log.durableIndex;
  const index = quorumValue(voterValues(s, own, -1, matchOf));
  const before = previousConfiguration(s);
  return before === undefined
    ? index
    : Math.min(index, quorumValue(voterValues(s, own, -1, matchOf, before)));
}

/** Leader only: commits the entries stored on a majority. @returns whether the commit index advanced. */
export function commitByCounting(s: RaftState): boolean {
  const index = majorityMatch(s);
  if (index <= s.commitIndex) return false;
  // Raft §5.4.2: only entries of the leader's own term commit by counting replicas; earlier ones commit with them.
  if (s.log.termAt(index) !== s.term) return false;
  assertCommitsOwnTerm(s, index);
  commitUpTo(s, index, true);
  return true;
}

/** Restores the commit index found on disk. Commitment is permanent. */
export function commitAtStart(s: RaftState, index: number): void {
  if (index > s.commitIndex) commitUpTo(s, index, false);
}

/**
 * Follower only: adopts the leader's commit index, up to the last entry verified against the leader's log.
 */
export function commitAsFollower(s: RaftState, leaderCommit: number): void {
  // Raft §5.3: min(leaderCommit, index of last new entry). Later entries may come from another leader.
  const index = Math.min(leaderCommit, s.verifiedIndex);
  if (index > s.commitIndex) commitUpTo(s, index, false);
}

export function commitUpTo(s: RaftState, index: number, leader: boolean): void {
  s.commitIndex = index;
  if (s.log.hasEndInMemory(index)) s.committedPos = s.log.posAfter(index);
  s.out.push({ type: "commit", index });
  if (s.trace.detailed) {
    s.trace.emit({ kind: "commit", node: s.self, group: s.group, term: s.term, index, leader });
  }
  trimWindow(s);
}

/**
 * Evicts durable entries that exceed the window's limits. A leader keeps uncommitted entries, because its
 * followers still need them and `uncommittedBytesMax` bounds them. A follower has no such bound, so it evicts
 * them too.
 */
export function trimWindow(s: RaftState): void {
  const { windowBytesMax, windowEntriesMax } = s.config;
  const durable = s.log.durableIndex;
  s.log.evict(
    s.role === "leader" ? Math.min(durable, s.commitIndex) : durable,
    windowBytesMax,
    windowEntriesMax,
  );
}
