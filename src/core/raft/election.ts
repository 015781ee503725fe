import type { NodeId } from "../base/brand.ts";
import { majority, quorumValue } from "../base/quorum.ts";
import { isUpToDate } from "./log.ts";
import type { Message, PreVote, PreVoteResult, RequestVote, RequestVoteResult } from "./message.ts";
import type { Progress } from "./progress.ts";
import { failReads } from "./read-index.ts";
import { acceptVeto, awaitsVetoes, shouldVeto } from "./read-only.ts";
import { startLeading } from "./replication.ts";
import {
  emitRoleChange,
  type RaftState,
  resetVerification,
  send,
  traceOwnVote,
  voterValues,
} from "./state.ts";
import { electionResultTimeout, noteDelay, silenceMax } from "./timeouts.ts";
import { leaveTransfer, settleTransfer } from "./transfer.ts";
import { counts, mayAskForVote, mayLead, mayVoteFor } from "./voters.ts";

/** Raft §5.2 and §5.4.1; dissertation §4.2.3 (disruptive servers) and §9.6 (pre-vote). */

function randomBetween(s: RaftState, low: number, high: number): number {
  const value = s.random(s.randomCounter);
  s.randomCounter += 1;
  return low + (value % (high - low + 1));
}

/** Raft §5.2: a new random timeout each time, so that split votes are rare and soon resolved. */
export function resetElectionTimer(s: RaftState): void {
  s.hinted = false;
  const timeout = randomBetween(s, s.config.electionTimeoutMin, s.config.electionTimeoutMax);
  s.electionDeadline =
    s.now + (s.awaitsResult ? electionResultTimeout(s, timeout) : timeout + s.timeoutExtension);
}

/** Leaves the peers of a new group time to connect: by default 50 to 100 ms. */
const firstTimeoutDivisor = 6;

/**
 * A node in term 0 has never had a leader to wait for, so its first timeout is short. If the group has one after all,
 * the pre-vote fails.
 */
export function startElectionTimer(s: RaftState): void {
  resetElectionTimer(s);
  // A single-node group cannot have another leader, so it campaigns immediately.
  if (s.peers.length === 0) s.electionDeadline = s.now;
  else if (s.term === 0)
    s.electionDeadline = s.now + Math.ceil((s.electionDeadline - s.now) / firstTimeoutDivisor);
}

/** The connection to the leader broke. Forget the last contact and start a pre-vote soon. */
export function leaderLost(s: RaftState): void {
  s.leaderHeardAt = Number.NEGATIVE_INFINITY;
  s.hinted = true;
  s.electionDeadline = Math.min(s.electionDeadline, s.now + randomBetween(s, 0, s.config.hintDelayMax));
}

/** `peer` has failed or abandoned its campaign. If it has our vote, there is no result to wait for. */
export function candidateLost(s: RaftState, peer: NodeId): void {
  if (s.awaitsResult && s.votedFor === peer) leaderLost(s);
}

function electionSucceeded(s: RaftState): void {
  s.awaitsResult = false;
  s.failedElections = 0;
  s.isStallExcused = false;
}

/** A message from the leader of the current term arrived. */
export function leaderHeard(s: RaftState): void {
  if (s.leaderHeardAt !== Number.NEGATIVE_INFINITY)
    noteDelay(s, s.now - s.leaderHeardAt - s.config.heartbeatInterval);
  electionSucceeded(s);
  s.leaderHeardAt = s.now;
  s.vetoCount = 0;
  resetElectionTimer(s);
}

/** Whether there is a live leader, in which case we support no other campaign (dissertation §4.2.3). */
function hasLiveLeader(s: RaftState): boolean {
  if (s.role === "leader") return true;
  return s.leader !== "" && s.now - s.leaderHeardAt < s.config.electionTimeoutMin + s.timeoutExtension;
}

/**
 * Becomes a follower of `leader` ("" if unknown) in `term`, which must not be lower than the current term.
 */
export function becomeFollower(s: RaftState, term: number, leader: NodeId | "", reason: string): void {
  const termIncreased = term > s.term;
  if (!termIncreased && s.role === "follower" && s.leader === leader) return;
  if (termIncreased) {
    s.term = term;
    s.votedFor = "";
    s.hardStateChanged = true;
    resetVerification(s);
  }
  const wasLeader = s.role === "leader";
  s.role = "follower";
  s.leader = leader;
  s.votes.clear();
  if (wasLeader) stopLeading(s, termIncreased);
  settleTransfer(s);
  failReads(s);
  emitRoleChange(s, reason);
}

function stopLeading(s: RaftState, termIncreased: boolean): void {
  leaveTransfer(s, termIncreased);
  s.progress.clear();
  s.termStart = -1;
  s.heartbeatDeadline = Number.POSITIVE_INFINITY;
  s.quorumDeadline = Number.POSITIVE_INFINITY;
  // A leader runs no election timer. It also has no verified index to reset: it never checked its log against
  // another.
  resetElectionTimer(s);
}

function isSavingVote(s: RaftState): boolean {
  return s.awaitsResult && s.savingSince !== undefined;
}

/** The election timer fired. */
export function electionTimeout(s: RaftState): void {
  // Our vote has not been sent yet. `hardStateSaved` restarts the timer.
  if (isSavingVote(s)) {
    s.electionDeadline = Number.POSITIVE_INFINITY;
    return;
  }
  if (s.awaitsResult && !s.hinted) s.failedElections += 1;
  s.awaitsResult = false;
  const reason = s.hinted ? "hint" : "timeout";
  resetElectionTimer(s);
  if (!mayLead(s)) becomeFollower(s, s.term, "", "timeout");
  // The pre-vote had a majority and was only waiting for vetoes. None came.
  else if (s.role === "pre-candidate" && hasMajority(s)) campaign(s, false, "quorum");
  else preCampaign(s, reason);
}

/** Dissertation §9.6: asks whether a campaign could be won before raising the term. */
function preCampaign(s: RaftState, reason: string): void {
  if (s.role !== "pre-candidate") s.earlierVotes = s.role === "candidate" ? [...s.votes] : [];
  s.role = "pre-candidate";
  s.leader = "";
  failReads(s);
  s.votes.clear();
  s.votes.add(s.self);
  emitRoleChange(s, reason);
  if (hasMajority(s)) {
    campaign(s, false, "quorum");
    return;
  }
  const { lastIndex, lastTerm } = s.log;
  const request = { type: "pre-vote", term: s.term + 1, lastIndex, lastTerm } as const;
  sendToVoters(s, s.intake === "open" ? request : { ...request, lowPriority: true });
}

function sendToVoters(s: RaftState, request: Message): void {
  for (const voter of s.voters) if (voter !== s.self) send(s, voter, request);
}

/** Raft §5.2: increment the term, vote for self, and send RequestVote to all voters. */
export function campaign(s: RaftState, transfer: boolean, reason: string): void {
  s.term += 1;
  s.votedFor = s.self;
  s.hardStateChanged = true;
  resetVerification(s);
  s.role = "candidate";
  s.leader = "";
  s.awaitsResult = true;
  s.confirmedAt = s.now;
  failReads(s);
  // `ownVoteSaved` counts our own vote once it is durable; until then a crash could undo it.
  s.votes.clear();
  resetElectionTimer(s);
  emitRoleChange(s, reason);
  const { term } = s;
  const { lastIndex, lastTerm } = s.log;
  sendToVoters(s, { type: "request-vote", term, lastIndex, lastTerm, transfer });
}

/** Term and vote are durable, and the messages that waited for them have been sent. */
export function hardStateSaved(s: RaftState): void {
  s.saveTime = s.now - (s.savingSince ?? s.now);
  s.savingSince = undefined;
  if (s.awaitsResult && s.hinted) leaderLost(s);
  else if (s.awaitsResult) resetElectionTimer(s);
  ownVoteSaved(s);
}

/** A candidate's own vote counts once it is durable. */
function ownVoteSaved(s: RaftState): void {
  if (s.role !== "candidate" || s.votes.has(s.self)) return;
  s.votes.add(s.self);
  traceOwnVote(s);
  if (hasMajority(s)) becomeLeader(s);
}

function hasMajority(s: RaftState): boolean {
  let votes = 0;
  for (const voter of s.voters) if (s.votes.has(voter) && counts(s, voter)) votes += 1;
  return votes >= majority(s.voters.length);
}

function becomeLeader(s: RaftState): void {
  electionSucceeded(s);
  s.role = "leader";
  s.leader = s.self;
  s.votes.clear();
  s.electionDeadline = Number.POSITIVE_INFINITY;
  settleTransfer(s);
  emitRoleChange(s, "quorum");
  startLeading(s);
}

/** Whether this node has not yet voted in the current term, or has voted for `candidate`. */
function canVoteFor(s: RaftState, candidate: NodeId): boolean {
  return (s.votedFor === "" && s.leader === "") || s.votedFor === candidate;
}

export function onPreVote(s: RaftState, from: NodeId, m: PreVote): void {
  const veto = !hasLiveLeader(s) && shouldVeto(s, m);
  // The response follows our vote. Granting it would disrupt the leader that this vote elects.
  const isVoting = isSavingVote(s);
  const granted =
    !isVoting &&
    mayVoteFor(s, from) &&
    mayAskForVote(s, from) &&
    (m.term > s.term || (m.term === s.term && canVoteFor(s, from))) &&
    !hasLiveLeader(s) &&
    !veto &&
    isUpToDate(m, s.log);
  const response = { type: "pre-vote-result", term: granted ? m.term : s.term, granted } as const;
  send(s, from, veto ? { ...response, veto: true } : response);
  // We vetoed a low-priority candidate, so we must campaign ourselves. Shorten the election timer.
  if (veto && s.role === "follower") leaderLost(s);
  // The candidate has timed out. One of release 0.3 or earlier then ignores our vote, and can never win.
  if (isVoting && m.term > s.term) candidateLost(s, from);
  if (granted && yieldsTo(s, from, m)) withdraw(s);
}

/** Two nodes whose pre-votes cross would split the vote. The shorter log withdraws, or else the higher id. */
function yieldsTo(s: RaftState, rival: NodeId, m: PreVote): boolean {
  if (m.lowPriority === true) return false;
  return rival < s.self || !isUpToDate(s.log, m);
}

function withdraw(s: RaftState): void {
  // After a stall, the rival's request can be handled before a timer that is about to start our own pre-vote.
  if (s.now >= s.electionDeadline) electionTimeout(s);
  if (s.role === "pre-candidate") becomeFollower(s, s.term, "", "rival");
}

export function onPreVoteResult(s: RaftState, from: NodeId, m: PreVoteResult): void {
  if (!m.granted) {
    // A rejection carries the voter's term. A stale node must adopt it, or its pre-votes would fail forever.
    if (m.term > s.term) becomeFollower(s, m.term, "", "higher-term");
    else if (m.veto === true && acceptVeto(s)) becomeFollower(s, s.term, "", "yields");
    return;
  }
  if (s.role !== "pre-candidate" || m.term !== s.term + 1) return;
  s.votes.add(from);
  if (hasMajority(s) && !awaitsVetoes(s)) campaign(s, false, "quorum");
}

export function onRequestVote(s: RaftState, from: NodeId, m: RequestVote): void {
  if (m.term > s.term) {
    // Dissertation §4.2.3: within the minimum election timeout of a leader's message, neither term nor vote changes.
    if (!m.transfer && hasLiveLeader(s)) return;
    if (!mayAskForVote(s, from)) {
      send(s, from, { type: "request-vote-result", term: s.term, granted: false });
      return;
    }
    becomeFollower(s, m.term, "", m.transfer ? "transfer" : "higher-term");
  }
  const granted =
    m.term === s.term &&
    mayVoteFor(s, from) &&
    mayAskForVote(s, from) &&
    canVoteFor(s, from) &&
    isUpToDate(m, s.log);
  if (granted) vote(s, from);
  else {
    const why = isUpToDate(m, s.log) ? "other" : "log";
    s.trace.emit({ kind: "vote-refused", node: s.self, group: s.group, term: m.term, candidate: from, why });
  }
  send(s, from, { type: "request-vote-result", term: s.term, granted });
}

function vote(s: RaftState, candidate: NodeId): void {
  if (s.votedFor !== candidate) {
    s.awaitsResult = true;
    s.votedFor = candidate;
    s.hardStateChanged = true;
  }
  // A pre-candidate that votes for another node abandons its own campaign.
  if (s.role === "pre-candidate") becomeFollower(s, s.term, "", "voted");
  resetElectionTimer(s);
}

export function onRequestVoteResult(s: RaftState, from: NodeId, m: RequestVoteResult): void {
  if (m.term > s.term) {
    becomeFollower(s, m.term, "", "higher-term");
    return;
  }
  if (m.term === s.term && m.granted) resumeCampaign(s, from);
  if (s.role !== "candidate" || m.term !== s.term || !m.granted) return;
  s.votes.add(from);
  if (hasMajority(s)) becomeLeader(s);
}

/** A vote stays valid for its whole term. Without late ones, a fast node could not win with a slow voter. */
function resumeCampaign(s: RaftState, voter: NodeId): void {
  if (s.role !== "pre-candidate" || !s.earlierVotes.includes(s.self) || s.earlierVotes.includes(voter))
    return;
  s.role = "candidate";
  s.awaitsResult = true;
  s.votes.clear();
  for (const earlier of s.earlierVotes) s.votes.add(earlier);
  resetElectionTimer(s);
  emitRoleChange(s, "late-vote");
}

/** Dissertation §3.10: the leader asks this node to campaign immediately. The normal voting rules apply. */
export function onTimeoutNow(s: RaftState, from: NodeId, term: number): void {
  if (term > s.term) becomeFollower(s, term, from, "leader");
  if (term !== s.term || s.role !== "follower" || from !== s.leader || !mayLead(s)) return;
  // This node has stopped accepting writes in the meantime, so as leader it would only transfer again.
  if (s.intake !== "open") return;
  campaign(s, true, "transfer");
}

function heardAt(progress: Progress): number {
  return progress.heardAt;
}

/**
 * Check-quorum: a leader steps down if no majority has responded within an election timeout (dissertation
 * §6.2).
 */
export function checkQuorum(s: RaftState): void {
  const lastHeard = quorumValue(voterValues(s, s.now, Number.NEGATIVE_INFINITY, heardAt));
  s.quorumDeadline = lastHeard + silenceMax(s);
  if (s.now >= s.quorumDeadline) becomeFollower(s, s.term, "", "check-quorum");
}

/** This node no longer participates: it stops leading or campaigning. */
export function stopParticipating(s: RaftState): void {
  if (s.role !== "follower") becomeFollower(s, s.term, "", "participation");
}

/** Handles a message from the leader of `term`. @returns whether the sender is now this node's leader. */
export function followLeader(s: RaftState, from: NodeId, term: number): boolean {
  if (term < s.term || (term === s.term && s.role === "leader")) return false;
  becomeFollower(s, term, from, "leader");
  leaderHeard(s);
  return true;
}
