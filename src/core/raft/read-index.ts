import type { NodeId } from "../base/brand.ts";
import type { FaultCode } from "../base/errors.ts";
import { quorumValue } from "../base/quorum.ts";
import { type Micros, second } from "../base/units.ts";
import type { ReadIndexResult } from "./message.ts";
import type { Progress } from "./progress.ts";
import { beginRound } from "./replication.ts";
import { type RaftState, send, traceBacklog, voterValues } from "./state.ts";
import { silenceMax } from "./timeouts.ts";

/** The spacing between the randomly chosen initial ids of forwarded reads. */
const forwardIdSpacing = 2 ** 20;
/** All of a follower's reads wait for a lost request, and a partition extends the timeouts by up to 3 s. */
const resendExtensionMax: Micros = second;

/** Linearizable reads without a log entry. Source: Raft §8; dissertation §6.4. */

export function read(s: RaftState, request: number): void {
  if (s.trace.detailed) s.trace.emit({ kind: "read-arrived", node: s.self, group: s.group, request });
  if (pendingReads(s) >= s.config.pendingReadsMax) reject(s, "", request, "pending-full");
  else if (s.role === "leader") admit(s, "", request);
  else if (s.leader === "") reject(s, "", request, "unavailable");
  else {
    s.readsToForward.push(request);
    if (s.forwarded === undefined) forward(s);
  }
  tracePendingReads(s);
}

/** Handles a read that a follower forwarded on behalf of its clients. */
export function readForPeer(s: RaftState, from: NodeId, request: number): void {
  if (s.role !== "leader") reject(s, from, request, "not-leader");
  else if (pendingReads(s) >= s.config.pendingReadsMax) reject(s, from, request, "pending-full");
  else admit(s, from, request);
  tracePendingReads(s);
}

export function pendingReads(s: RaftState): number {
  return s.earlyReads.length + s.reads.length + s.readsToForward.length + (s.forwarded?.requests.length ?? 0);
}

function tracePendingReads(s: RaftState): void {
  traceBacklog(s, s.peakReads, { what: "reads", size: pendingReads(s), last: 1 });
}

function reject(s: RaftState, from: NodeId | "", request: number, code: FaultCode): void {
  if (from === "") s.out.push({ type: "read-failed", request, code });
  else send(s, from, { type: "read-index-result", term: s.term, request, index: -1 });
}

function admit(s: RaftState, from: NodeId | "", request: number): void {
  if (s.commitIndex < s.termStart) {
    // Raft §8: until an entry of its own term is committed, a leader does not know which entries are.
    s.earlyReads.push({ from, request });
    return;
  }
  const idle = s.reads.length === 0;
  // A round in flight started before this read and cannot confirm it. Wait for the next one.
  s.reads.push({ from, request, index: s.commitIndex, round: s.round + 1 });
  if (idle) {
    beginRound(s);
    confirmReads(s);
  }
}

/** Admits the reads that were waiting for the first commit of the term. */
export function admitEarlyReads(s: RaftState): void {
  if (s.earlyReads.length === 0 || s.commitIndex < s.termStart) return;
  const early = s.earlyReads;
  s.earlyReads = [];
  for (const { from, request } of early) admit(s, from, request);
}

function roundOf(progress: Progress): number {
  return progress.roundAcked;
}

/** The latest round that a majority has acknowledged. */
export function confirmedRound(s: RaftState): number {
  return quorumValue(voterValues(s, s.round, 0, roundOf));
}

/**
 * Completes the reads whose round a majority has acknowledged, and starts a round for those that arrived
 * since.
 */
export function confirmReads(s: RaftState): void {
  while (s.reads.length > 0) {
    const confirmed = confirmedRound(s);
    const before = s.reads.length;
    const waiting = s.reads.findIndex((pending) => pending.round > confirmed);
    const ready = s.reads.splice(0, waiting === -1 ? before : waiting);
    for (const pending of ready) respond(s, pending.from, pending.request, pending.index);
    const next = s.reads[0];
    if (next === undefined || next.round <= s.round) return;
    beginRound(s);
  }
}

function respond(s: RaftState, from: NodeId | "", request: number, index: number): void {
  if (from === "") ready(s, request, index);
  else send(s, from, { type: "read-index-result", term: s.term, request, index });
}

function ready(s: RaftState, request: number, index: number): void {
  s.out.push({ type: "read-ready", request, index });
  if (s.trace.detailed)
    s.trace.emit({ kind: "read", node: s.self, group: s.group, term: s.term, index, request });
}

/** Forwards all waiting reads to the leader in one request. */
function forward(s: RaftState): void {
  if (s.readsToForward.length === 0 || s.leader === "") return;
  s.lastForward = s.lastForward === 0 ? firstForwardId(s) : s.lastForward + 1;
  const deadline = s.now + silenceMax(s);
  const resendAt = s.now + s.config.heartbeatInterval + Math.min(s.timeoutExtension, resendExtensionMax);
  s.forwarded = { id: s.lastForward, requests: s.readsToForward, deadline, resendAt };
  s.readsToForward = [];
  send(s, s.leader, { type: "read-index", term: s.term, request: s.lastForward });
}

/**
 * Picks a random initial id, so that a late response to a request from before a restart is not mistaken for a
 * current one. The clock alone is not enough, because it may count from the start of the process.
 */
function firstForwardId(s: RaftState): number {
  const random = s.random(s.randomCounter);
  s.randomCounter += 1;
  return random * forwardIdSpacing + s.now;
}

/** The leader's answer to a forwarded read. */
export function onReadIndexResult(s: RaftState, from: NodeId, m: ReadIndexResult): void {
  const forwarded = s.forwarded;
  if (forwarded === undefined || forwarded.id !== m.request || from !== s.leader || m.term !== s.term) return;
  s.forwarded = undefined;
  for (const request of forwarded.requests) {
    if (m.index === -1) reject(s, "", request, "unavailable");
    else ready(s, request, m.index);
  }
  forward(s);
}

/** Resends a forwarded read whose response may be lost, and fails it at its deadline. */
export function forwardTick(s: RaftState): void {
  const forwarded = s.forwarded;
  if (forwarded === undefined) return;
  if (s.now >= forwarded.deadline) {
    s.forwarded = undefined;
    for (const request of forwarded.requests) reject(s, "", request, "unavailable");
    forward(s);
  } else if (s.now >= forwarded.resendAt && s.leader !== "") {
    forwarded.resendAt = s.now + s.config.heartbeatInterval;
    send(s, s.leader, { type: "read-index", term: s.term, request: forwarded.id });
  }
}

/**
 * Fails all pending reads: this node stepped down or its leader changed, so they can no longer be confirmed.
 */
export function failReads(s: RaftState): void {
  const early = s.earlyReads;
  const reads = s.reads;
  const forwarded = s.forwarded?.requests ?? [];
  const waiting = s.readsToForward;
  s.earlyReads = [];
  s.reads = [];
  s.forwarded = undefined;
  s.readsToForward = [];
  const count = early.length + reads.length;
  if (count > 0) s.trace.emit({ kind: "reads-aborted", node: s.self, group: s.group, term: s.term, count });
  for (const { from, request } of early) reject(s, from, request, "not-leader");
  for (const { from, request } of reads) reject(s, from, request, "not-leader");
  for (const request of forwarded) reject(s, "", request, "not-leader");
  for (const request of waiting) reject(s, "", request, "not-leader");
}
