import type { NodeId } from "../base/brand.ts";
import type { Intake } from "../io/trace.ts";
import { forgetSlowSyncs, hasDiskLagged, isDiskSlow } from "./disk-lag.ts";
import { isUpToDate } from "./log.ts";
import type { PreVote } from "./message.ts";
import type { RaftState } from "./state.ts";
import { beginTransfer, bestTransferee } from "./transfer.ts";
import { mayLead } from "./voters.ts";

/**
 * Nodes that do not accept client writes, because an operator made them read-only or their disk is full. They
 * follow, vote and serve reads like any other node, but lead only as a last resort, when no writable voter's
 * log is as up to date:
 * - A read-only node marks its pre-votes as low priority. A writable voter whose log is as up to date vetoes
 *   it and campaigns itself. Unless all voters have responded, the read-only node waits a full election
 *   timeout for a veto.
 * - A read-only leader commits its no-op, rejects appends, catches a writable voter up and transfers
 *   leadership to it.
 *
 * Real votes are unaffected, so safety is too. A writable voter that vetoes but cannot win is overruled after
 * `vetoesMax` attempts.
 */

/** A read-only node accepts this many vetoes in a row. Then it takes leadership and transfers it. */
const vetoesMax = 4;

/** The request id of transfers that the leader starts itself. */
const automaticTransferId = 0;

/** This node's write mode changed. */
export function setWriteMode(s: RaftState, intake: Intake): void {
  if (s.intake === intake) return;
  s.intake = intake;
  s.vetoCount = 0;
  transferIfUnfit(s);
}

/** Whether a pre-candidate with a majority must wait, because a veto may still be in flight. */
export function awaitsVetoes(s: RaftState): boolean {
  return s.intake !== "open" && s.vetoCount < vetoesMax && s.votes.size < s.voters.length;
}

/** Whether this voter should veto the pre-vote and campaign itself. */
export function shouldVeto(s: RaftState, m: PreVote): boolean {
  return m.lowPriority === true && s.intake === "open" && mayLead(s) && isUpToDate(s.log, m);
}

/** Handles a veto from a writable voter. @returns whether this pre-candidate withdraws. */
export function acceptVeto(s: RaftState): boolean {
  if (s.role !== "pre-candidate" || s.intake === "open" || s.vetoCount >= vetoesMax) return false;
  s.vetoCount += 1;
  return true;
}

/** Leader only: records the write mode that a follower reported. */
export function noteWriteMode(s: RaftState, from: NodeId, intake: Intake): void {
  const progress = s.progress.get(from);
  if (progress !== undefined) progress.intake = intake;
}

/**
 * Transfers leadership to a writable follower if this leader does not accept writes, or soon will not because
 * its disk is lagging.
 */
export function transferIfUnfit(s: RaftState): void {
  if (s.role !== "leader" || s.transfer !== undefined) return;
  const lags = hasDiskLagged(s) || isDiskSlow(s);
  if (s.intake === "open" && !lags) return;
  // Commit the no-op first, or readers on followers would not learn which entries are committed. The
  // exception is a hung disk, which may prevent that commit.
  if (s.commitIndex < s.termStart && !lags) return;
  const transferee = bestTransferee(s);
  // A transfer blocks appends, so a failed one is repeated only on new evidence.
  forgetSlowSyncs(s);
  const reason = s.intake === "open" ? "slow" : s.intake;
  if (transferee !== "") beginTransfer(s, automaticTransferId, transferee, reason);
}
