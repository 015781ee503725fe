import { type Micros, millisecond, second } from "../base/units.ts";
import type { RaftState } from "./state.ts";
import { silenceMax } from "./timeouts.ts";

/**
 * Detects a leader whose disk cannot keep up. A majority commits without that disk (dissertation §10.2.1),
 * which hides short stalls. But unsynced entries stay in the leader's memory, which is bounded. Before that
 * limit blocks appends for long, the leader transfers leadership to a node with a working disk. It also
 * does so under light load if its disk stays far slower than theirs, because reads and snapshots need it too.
 */

/**
 * Small entries use more memory than their size suggests, so their number is limited too: to this multiple of
 * `uncommittedEntriesMax`.
 */
const unsyncedEntriesFactor = 4;

/** A sync is slow if it takes this long, and this many times as long as the followers take to commit without it. */
const slowSyncMin: Micros = 100 * millisecond;
const slowSyncFactor = 10;
const slowSyncsTimeMax: Micros = 3 * second;

/** Whether too many entries would be waiting for the local disk. */
export function hasTooManyUnsynced({ log, config }: RaftState, added: number): boolean {
  return log.lastIndex - log.durableIndex + added > unsyncedEntriesFactor * config.uncommittedEntriesMax;
}

/** Whether committed but unsynced entries take up more than half of the unsynced limit. */
export function isDiskFarBehind({ log, commitIndex, committedPos, config }: RaftState): boolean {
  const bytes = log.unsyncedBytes - (log.endPos - committedPos);
  const entries = commitIndex - log.durableIndex;
  return (
    bytes > config.unsyncedBytesMax / 2 ||
    entries > (unsyncedEntriesFactor / 2) * config.uncommittedEntriesMax
  );
}

/** Records that the local disk is lagging, provided that some follower is ahead of it. */
export function noteDiskLag(s: RaftState): void {
  if (s.diskBehindSince !== Number.POSITIVE_INFINITY) return;
  for (const { matchIndex } of s.progress.values())
    if (matchIndex > s.log.durableIndex) s.diskBehindSince = s.now;
}

/**
 * The local disk made progress, or entries committed without it. Clears the lag unless the disk is far
 * behind.
 */
export function updateDiskLag(s: RaftState): void {
  compareSyncs(s);
  if (s.diskBehindSince !== Number.POSITIVE_INFINITY && !isDiskFarBehind(s)) clearDiskLag(s);
}

export function clearDiskLag(s: RaftState): void {
  s.diskBehindSince = Number.POSITIVE_INFINITY;
}

/**
 * Whether the lag has lasted for an election timeout, so that the disk is slow or hung. If nothing commits
 * without this disk, a follower may be waiting for entries that only it can supply.
 */
export function hasDiskLagged(s: RaftState): boolean {
  if (s.commitIndex <= s.log.durableIndex || isDiskFarBehind(s)) noteDiskLag(s);
  const lag = s.now - s.diskBehindSince;
  return lag >= silenceMax(s) && isAnyFollowerFaster(s, lag);
}

/** Equally slow disks take turns at being behind, by up to two syncs. */
function isAnyFollowerFaster(s: RaftState, lag: Micros): boolean {
  for (const { matchIndex, ackTime } of s.progress.values())
    if (matchIndex > s.log.durableIndex && 3 * ackTime.latest <= lag) return true;
  return false;
}

/** Starts timing the newest entry, unless an older one is being timed. */
export function timeSync(s: RaftState): void {
  if (s.ownSync.target !== Number.POSITIVE_INFINITY) return;
  s.ownSync.start(s.log.lastIndex, s.now);
  s.followersSyncTime = Number.POSITIVE_INFINITY;
}

function compareSyncs(s: RaftState): void {
  const { ownSync } = s;
  if (s.commitIndex >= ownSync.target)
    s.followersSyncTime = Math.min(s.followersSyncTime, s.now - ownSync.startedAt);
  const elapsed = ownSync.stop(s.log.durableIndex, s.now);
  if (elapsed !== undefined) s.slowSyncsTime = isSlowSync(s, elapsed) ? s.slowSyncsTime + elapsed : 0;
}

function isSlowSync(s: RaftState, elapsed: Micros): boolean {
  if (elapsed < slowSyncMin) return false;
  return elapsed >= slowSyncFactor * Math.max(s.followersSyncTime, shortestAckWait(s));
}

/**
 * For how long even the fastest follower has owed an acknowledgement. A busy leader notices those as late as its own
 * syncs, which says nothing about its disk.
 */
function shortestAckWait({ progress, now }: RaftState): Micros {
  let shortest = Number.POSITIVE_INFINITY;
  for (const { ackTime } of progress.values()) {
    const { target, startedAt } = ackTime.stopwatch;
    shortest = Math.min(shortest, target === Number.POSITIVE_INFINITY ? 0 : now - startedAt);
  }
  return shortest;
}

/** Whether the local disk has long been far slower than those of a majority. The sync in progress counts too. */
export function isDiskSlow(s: RaftState): boolean {
  const pending = s.commitIndex >= s.ownSync.target ? s.now - s.ownSync.startedAt : 0;
  return s.slowSyncsTime + (isSlowSync(s, pending) ? pending : 0) >= slowSyncsTimeMax;
}

export function forgetSlowSyncs(s: RaftState): void {
  s.ownSync.cancel();
  s.slowSyncsTime = 0;
}
