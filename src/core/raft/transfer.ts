import type { NodeId } from "../base/brand.ts";
import type { FaultCode } from "../base/errors.ts";
import type { TransferReason } from "../io/trace.ts";
import type { Progress } from "./progress.ts";
import { pump } from "./replication.ts";
import { isActive, type RaftState, send, type Transfer } from "./state.ts";
import { transferTimeout } from "./timeouts.ts";
import { counts, isVoter } from "./voters.ts";

/** Leadership transfer. Source: dissertation §3.10. */

export function beginTransfer(s: RaftState, request: number, to: NodeId, reason?: TransferReason): void {
  const code = immediateResult(s, to);
  if (code !== undefined) {
    s.out.push({ type: "transferred", request, code });
    return;
  }
  const progress = s.progress.get(to);
  const timeout = transferTimeout(s, progress);
  s.transfer = { request, to, deadline: s.now + timeout, sendAt: Number.POSITIVE_INFINITY };
  s.trace.emit({
    kind: "transfer",
    node: s.self,
    group: s.group,
    term: s.term,
    to,
    change: "begun",
    timeout,
    ...(reason && { reason }),
  });
  if (progress === undefined) return;
  pump(s, progress);
  continueTransfer(s, progress);
}

function immediateResult(s: RaftState, to: NodeId): FaultCode | "ok" | undefined {
  if (s.role !== "leader") return "not-leader";
  if (!isVoter(s, to)) return "unknown-node";
  if (to === s.self) return "ok";
  if (s.transfer !== undefined) return "leader-transferring";
  const progress = s.progress.get(to);
  if (progress !== undefined && progress.intake !== "open") {
    return progress.intake === "full" ? "disk-full" : "read-only";
  }
  // A transfer to an unreachable target would only block appends until the timeout.
  return progress !== undefined && counts(s, to) && isActive(s, progress) ? undefined : "transfer-failed";
}

/**
 * The best target for a transfer: the live, writable follower with the longest matching log; "" if there is
 * none.
 */
export function bestTransferee(s: RaftState): NodeId | "" {
  let transferee: NodeId | "" = "";
  let bestIndex = -1;
  for (const progress of s.progress.values()) {
    const eligible = progress.intake === "open" && counts(s, progress.peer) && isActive(s, progress);
    // matchIndex never decreases, but a follower that has since found corruption acknowledges less and will
    // not campaign.
    const ackedIndex = Math.min(progress.matchIndex, progress.lastAckedIndex);
    if (!eligible || ackedIndex <= bestIndex) continue;
    transferee = progress.peer;
    bestIndex = ackedIndex;
  }
  return transferee;
}

/** A follower's match index advanced. Once the target has the whole log, send it TimeoutNow. */
export function continueTransfer(s: RaftState, progress: Progress): void {
  const transfer = s.transfer;
  if (transfer === undefined || transfer.to !== progress.peer || transfer.sendAt !== Number.POSITIVE_INFINITY)
    return;
  // The leader accepts no proposals during a transfer, so a target that has caught up stays so and can win.
  // Also check that the target's directory is the one that holds the vote.
  if (progress.matchIndex === s.log.lastIndex && counts(s, progress.peer)) sendTimeoutNow(s);
}

function sendTimeoutNow(s: RaftState): void {
  const transfer = s.transfer;
  if (transfer === undefined) return;
  // Resend until something happens. The target recognizes a late duplicate by its term.
  transfer.sendAt = s.now + s.config.heartbeatInterval;
  send(s, transfer.to, { type: "timeout-now", term: s.term });
  traceTransfer(s, transfer.to, "sent");
}

export function transferTick(s: RaftState): void {
  const transfer = s.transfer;
  if (transfer === undefined) return;
  // Dissertation §3.10: abort a transfer that takes too long, and accept requests again.
  if (s.now >= transfer.deadline) endTransfer(s, "transfer-failed");
  else if (s.now >= transfer.sendAt) sendTimeoutNow(s);
}

function endTransfer(s: RaftState, code: FaultCode | "ok"): void {
  const transfer = s.transfer;
  if (transfer === undefined) return;
  s.transfer = undefined;
  reportEnd(s, transfer, code);
}

/** This node stepped down. @param termIncreased a newer term began, which may or may not be the target's. */
export function leaveTransfer(s: RaftState, termIncreased: boolean): void {
  const transfer = s.transfer;
  if (transfer === undefined) return;
  const timeoutNowSent = transfer.sendAt !== Number.POSITIVE_INFINITY;
  if (!timeoutNowSent || !termIncreased) return endTransfer(s, "transfer-failed");
  s.transfer = undefined;
  s.unconfirmedTransfer = transfer;
}

/** Reports the result of a transfer once the new leader is known or the deadline has passed. */
export function settleTransfer(s: RaftState): void {
  const transfer = s.unconfirmedTransfer;
  if (transfer === undefined || (s.leader === "" && s.now < transfer.deadline)) return;
  s.unconfirmedTransfer = undefined;
  reportEnd(s, transfer, s.leader === transfer.to ? "ok" : "transfer-failed");
}

function reportEnd(s: RaftState, { request, to }: Transfer, code: FaultCode | "ok"): void {
  s.out.push({ type: "transferred", request, code });
  traceTransfer(s, to, code === "ok" ? "done" : "failed");
}

function traceTransfer(s: RaftState, to: NodeId, change: "sent" | "done" | "failed"): void {
  s.trace.emit({ kind: "transfer", node: s.self, group: s.group, term: s.term, to, change });
}
