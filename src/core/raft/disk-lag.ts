import type { RaftState } from "./state.ts";

/**
 * Detects a leader whose disk cannot keep up. A majority commits without that disk (dissertation §10.2.1),
 * which hides short stalls. But unsynced entries stay in the leader's memory, which is bounded. Before that
 * limit blocks appends for long, the leader transfers leadership to a node with a working disk.
 */

/**
 * Small entries use more memory than their size suggests, so their number is limited too: to this multiple of
 * `uncommittedEntriesMax`.
 */
const unsyncedEntriesFactor = 4;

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
  return s.now - s.diskBehindSince >= s.config.electionTimeoutMax;
}
