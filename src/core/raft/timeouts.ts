import { type Micros, second } from "../base/units.ts";
import type { Progress } from "./progress.ts";
import type { RaftState } from "./state.ts";

/**
 * The configured timeouts are minimums, which each node extends by what it measures. Heartbeats need no sync,
 * so a slow disk prolongs elections and transfers, but not the detection of a failure. Safety depends on none
 * of these timeouts.
 */

/** A timeout lasts this many times the delay that it must tolerate. */
const delayFactor = 3;
const extensionMax: Micros = 3 * second;
const electionDoublingsMax = 3;
/** Limits what syncs add to a timeout, because a sample may include a pause or a hung disk. */
const syncAllowanceMax: Micros = 20 * second;
const retransmitTimeoutMax: Micros = 5 * second;

/** Records a round trip, or by how much a heartbeat or a timer was late. */
export function noteDelay(s: RaftState, delay: Micros): void {
  if (delayFactor * delay <= s.config.electionTimeoutMin) return;
  s.delays.record(delay, s.now);
  updateExtension(s);
}

export function updateExtension(s: RaftState): void {
  const step = s.config.electionTimeoutMin;
  const steps = Math.ceil((delayFactor * s.delays.estimate(s.now)) / step) - 1;
  const extension = steps > 0 ? Math.min(steps * step, extensionMax) : 0;
  if (extension === s.timeoutExtension) return;
  if (s.role === "follower" && !s.hinted) s.electionDeadline += Math.max(0, extension - s.timeoutExtension);
  s.timeoutExtension = extension;
  s.trace.emit({ kind: "timeouts", node: s.self, group: s.group, extension });
}

/**
 * This process did not run for `span`. Its peers may have stalled with it, and as a leader it sent them nothing
 * to respond to, so they get two heartbeat intervals. That happens once per silence, or a starved node would
 * never detect a failure.
 */
export function onStalled(s: RaftState, span: Micros): void {
  noteDelay(s, span);
  s.ownSync.cancel();
  for (const progress of s.progress.values()) progress.ackTime.stopwatch.cancel();
  if (s.isStallExcused || s.hinted) return;
  s.isStallExcused = true;
  const until = s.now + 2 * s.config.heartbeatInterval;
  s.electionDeadline = Math.max(s.electionDeadline, until);
  s.quorumDeadline = Math.max(s.quorumDeadline, until);
}

/** A peer that is silent for this long counts as unreachable. */
export function silenceMax(s: RaftState): Micros {
  return s.config.electionTimeoutMax + s.timeoutExtension;
}

/**
 * How long to wait for the result of an election, once our own vote is durable. The other voters sync theirs
 * too, possibly after a sync that is in progress.
 */
export function electionResultTimeout(s: RaftState, electionTimeout: Micros): Micros {
  const backoff = 1 << Math.min(s.failedElections, electionDoublingsMax);
  return backoff * electionTimeout + s.timeoutExtension + Math.min(2 * s.saveTime, syncAllowanceMax);
}

export function retransmitTimeout(s: RaftState, { ackTime }: Progress): Micros {
  return Math.max(s.config.retransmitTimeout, Math.min(delayFactor * ackTime.estimate, retransmitTimeoutMax));
}

/** The target syncs the last entries, then its vote, and then the voters sync theirs. Each may wait for another sync. */
export function transferTimeout(s: RaftState, target: Progress | undefined): Micros {
  const syncs = Math.min(6 * (target?.ackTime.latest ?? 0), syncAllowanceMax);
  return Math.max(s.config.transferTimeout + s.timeoutExtension, syncs);
}
