import type { NodeId } from "../base/brand.ts";
import { type Entry, endOf, type LogEnd } from "../base/entry.ts";
import { commitAsFollower, commitUpTo, trimWindow } from "./commit.ts";
import { becomeFollower, followLeader } from "./election.ts";
import { assertDoesNotLead } from "./invariants.ts";
import type { MembersAt } from "./members.ts";
import type { AppendEntries, Heartbeat } from "./message.ts";
import { type RaftState, saveHardState, send, traceMatch } from "./state.ts";
import { noteMembers, restoreMembers, rollBackMembers } from "./voters.ts";

/** The follower's side of Raft §5.3. */

export function onAppendEntries(s: RaftState, from: NodeId, m: AppendEntries): void {
  if (!followLeader(s, from, m.term)) {
    // The sender's term is stale. It learns the current term from the rejection.
    reject(s, from, m);
    return;
  }
  s.leaderCommit = Math.max(s.leaderCommit, m.commitIndex);
  // Backpressure from the local disk: drop the message, and the leader will retransmit it.
  if (m.entries.length > 0 && s.log.unsyncedBytes > s.config.uncommittedBytesMax) return;
  // Raft §5.3: reject unless the log contains an entry at prevIndex whose term is prevTerm.
  if (!s.log.matchesTerm(m.prevIndex, m.prevTerm)) {
    reject(s, from, m);
    return;
  }
  // If `prevIndex` is in a corrupt range, we know only bounds of its term, so a match proves nothing. Reject,
  // and hint the last index that we have checked: the leader resends from there. A committed entry needs no
  // check, and the leader may have trimmed those before it.
  const known = s.log.verifiableIndex(m.prevIndex);
  const seen = Math.max(s.verifiedIndex, s.seenIndex);
  if (known < m.prevIndex && seen < m.prevIndex && s.commitIndex < m.prevIndex) {
    rejectWithHint(s, from, m, Math.max(known, seen));
    return;
  }
  if (!sameChain(s, m.prevIndex, m.prevChainCrc)) {
    s.out.push({ type: "diverged", index: m.prevIndex });
    return;
  }
  const existing = countExistingEntries(s, m.entries);
  if (existing === -1) return;
  if (existing < m.entries.length && !appendNewEntries(s, m, existing)) return;
  const last = m.prevIndex + m.entries.length;
  // The log matches the leader's up to here, whatever follows. Entries with unknown terms do not count as
  // verified yet.
  s.verifiedIndex = Math.max(s.verifiedIndex, s.log.verifiableIndex(last));
  s.seenIndex = Math.max(s.seenIndex, last);
  commitAsFollower(s, m.commitIndex);
  // Unsynced entries are acknowledged after the sync.
  if (s.log.durableIndex >= last) accept(s, from);
}

/**
 * Equal index and term imply equal prefixes (Log Matching). The chained checksum verifies that, if it is in
 * memory.
 */
function sameChain(s: RaftState, index: number, chainCrc: number): boolean {
  return !s.log.hasEndInMemory(index) || s.log.chainAt(index) === chainCrc;
}

/**
 * Counts the leading entries that the log already contains. Returns -1 if one of them has different content.
 */
function countExistingEntries(s: RaftState, entries: readonly Entry[]): number {
  let known = 0;
  for (; known < entries.length; known++) {
    const entry = entries[known] as Entry;
    if (!s.log.matchesTerm(entry.index, entry.term)) break;
    if (!sameChain(s, entry.index, entry.chainCrc)) {
      s.out.push({ type: "diverged", index: entry.index });
      return -1;
    }
  }
  return known;
}

/**
 * Appends the entries from `known` on, first truncating any conflicting suffix. @returns false if that would
 * be unsafe.
 */
function appendNewEntries(s: RaftState, m: AppendEntries, known: number): boolean {
  const fresh = known === 0 ? m.entries : m.entries.slice(known);
  const from = m.prevIndex + known + 1;
  // Raft §5.3: only an existing entry with a different term is a conflict. A short or stale message is not.
  if (from <= s.log.lastIndex) {
    if (from <= s.commitIndex) {
      // Leader Completeness rules this out, so our disk or the leader's is faulty.
      s.out.push({ type: "diverged", index: from });
      return false;
    }
    const before = m.entries[known - 1];
    truncateLog(s, before === undefined ? endBefore(m) : endOf(before));
  }
  s.log.append(fresh);
  noteMembers(s, fresh);
  saveHardState(s);
  s.out.push({ type: "append", entries: fresh });
  if (s.trace.detailed) {
    s.trace.emit({ kind: "append", node: s.self, group: s.group, term: s.term, entries: fresh });
  }
  return true;
}

function endBefore(m: AppendEntries): LogEnd {
  return { index: m.prevIndex, term: m.prevTerm, chainCrc: m.prevChainCrc, pos: m.prevPos };
}

function truncateLog(s: RaftState, end: LogEnd): void {
  assertDoesNotLead(s);
  s.log.truncate(end, s.commitIndex);
  rollBackMembers(s, end.index);
  rewindSeenIndex(s, end.index);
  // The corrupt entries were truncated too.
  if (end.index <= s.intactTo) s.intactTo = Number.POSITIVE_INFINITY;
  saveHardState(s);
  s.out.push({ type: "truncate", from: end.index + 1, before: end });
  s.trace.emit({ kind: "truncate", node: s.self, group: s.group, from: end.index + 1 });
}

/**
 * Installs a snapshot of the committed state up to `end`. If the log contains that entry, the suffix is kept,
 * because we may have acknowledged it. Otherwise the whole log is discarded: anything committed in it is in
 * the snapshot.
 */
export function restored(s: RaftState, end: LogEnd, members: MembersAt | undefined): void {
  assertDoesNotLead(s);
  // The snapshot may arrive before any Raft message of its leader.
  if (end.term > s.term) becomeFollower(s, end.term, "", "higher-term");
  const { log } = s;
  const replaced = !log.mayContain(end);
  const { index, term, chainCrc } = end;
  s.trace.emit({ kind: "restored", node: s.self, group: s.group, index, term, chainCrc, replaced });
  restoreMembers(s, members, replaced);
  if (replaced) {
    log.replace(end);
    rewindSeenIndex(s, end.index);
    s.intactTo = Number.POSITIVE_INFINITY;
    s.out.push({ type: "replace", end });
  } else if (!sameChain(s, end.index, end.chainCrc)) {
    s.out.push({ type: "diverged", index: end.index });
    return;
  }
  s.verifiedIndex = Math.max(s.verifiedIndex, log.verifiableIndex(end.index));
  s.seenIndex = Math.max(s.seenIndex, s.verifiedIndex);
  if (end.index > s.commitIndex) commitUpTo(s, end.index, false);
}

/**
 * Records the exact terms of repaired entries. They may differ from the leader's, so they must be checked
 * again.
 */
export function learnTerms(s: RaftState, records: readonly Entry[]): void {
  const first = records[0];
  if (first === undefined) return;
  s.log.learn(records);
  noteMembers(s, records);
  rewindSeenIndex(s, Math.max(s.verifiedIndex, first.index - 1));
}

/** Rewinds the seen index, so that later entries are checked and reported to the leader again. */
function rewindSeenIndex(s: RaftState, index: number): void {
  s.seenIndex = Math.min(s.seenIndex, index);
  s.sentSeenIndex = Math.min(s.sentSeenIndex, index);
}

/**
 * The highest index that this node may acknowledge: synced, verified against the leader's log in this term,
 * and readable. Entries after a corrupt one do not count until it has been repaired.
 */
function matchIndexOf(s: RaftState): number {
  return Math.min(s.log.durableIndex, s.verifiedIndex, s.intactTo);
}

/** The index up to which the leader need not resend, even if there is corruption before it. */
function seenIndexOf(s: RaftState): number {
  return Math.min(s.log.durableIndex, s.seenIndex);
}

function accept(s: RaftState, leader: NodeId): void {
  const matchIndex = matchIndexOf(s);
  const seen = seenIndexOf(s);
  s.sentMatchIndex = matchIndex;
  s.sentSeenIndex = seen;
  traceMatch(s, matchIndex);
  send(s, leader, {
    type: "append-entries-result",
    term: s.term,
    accepted: true,
    matchIndex,
    seenIndex: seen > matchIndex ? seen : -1,
  });
}

function reject(s: RaftState, from: NodeId, m: AppendEntries): void {
  rejectWithHint(s, from, m, s.log.lastIndexWithTermAtMost(m.prevIndex, m.prevTerm));
}

function rejectWithHint(s: RaftState, from: NodeId, m: AppendEntries, hintIndex: number): void {
  send(s, from, {
    type: "append-entries-result",
    term: s.term,
    accepted: false,
    rejectedIndex: m.prevIndex,
    hintIndex,
    hintTerm: s.log.termAt(hintIndex) ?? 0,
  });
}

export function onHeartbeat(s: RaftState, from: NodeId, m: Heartbeat): void {
  if (followLeader(s, from, m.term)) commitAsFollower(s, m.commitIndex);
  // A stale leader learns the current term from the response.
  const matchIndex = m.term === s.term ? matchIndexOf(s) : -1;
  if (matchIndex >= 0) traceMatch(s, matchIndex);
  // Rounds restart in each term. If the sender leads this one too, an old round could confirm a later read.
  const round = m.term === s.term ? m.round : 0;
  const response = { type: "heartbeat-result", term: s.term, round, matchIndex } as const;
  send(s, from, s.intake === "open" ? response : { ...response, intake: s.intake });
}

/** The disk synced: acknowledge the entries that are now both verified and durable. */
export function followerSynced(s: RaftState): void {
  trimWindow(s);
  if (s.leader === "" || s.leader === s.self) return;
  if (matchIndexOf(s) > s.sentMatchIndex || seenIndexOf(s) > s.sentSeenIndex) accept(s, s.leader);
}
