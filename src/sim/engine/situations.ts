/**
 * Rare situations that simulations must cover: code that is never reached proves nothing by not failing. Each
 * run counts them. A batch of seeds prints the table, and fails if a situation that the scenario lists is
 * never reached.
 */
export const situations = {
  "tail-truncated": "a follower truncated entries that its leader does not have",
  "leader-cut-own-entries": "a deposed leader truncated its own uncommitted entries",
  "several-terms-cut": "a follower truncated entries of several terms",
  "torn-tail-cut": "recovery truncated a torn tail",
  "retry-deduplicated": "a retried append returned its original index",
  "acknowledgement-lost": "an append was stored, but its client never got the acknowledgement",
  "reads-aborted": "a leader stepped down before it confirmed linearizable reads",
  "vote-refused-for-log": "a voter rejected a candidate whose log was out of date",
  "candidate-outrun": "a candidate followed a rival that had won the same term",
  "split-vote": "a candidate's term ended without a leader",
  "stepped-down-without-quorum": "a leader lost its quorum and stepped down",
  "two-leaders": "a leader of an older term still led when a newer one was elected",
  "transfer-done": "leadership was transferred",
  "transfer-failed": "a leadership transfer was aborted",
  "session-evicted": "a full session table evicted the least recently used session",
  "damage-mended": "a corrupt record was repaired from a peer",
  "damage-cut": "corrupt records were truncated because they conflicted with the leader's log",
  "disk-failed": "a node entered the failed state after a write or a sync failed",
  "failed-left-alone": "a failed node was not restarted for the rest of the run",
  "wiped-voter-back": "a voter restarted with an empty directory",
  "leader-full": "the disk of a leader filled up",
  "no-op-on-reserve": "a leader with a full disk committed its no-op in reserved space",
  "full-yielded": "a node with a full disk yielded to a voter with free space",
  "full-handed-over": "a leader with a full disk transferred leadership",
  "majority-full-refused": "a leader rejected appends because a majority's disks were full",
  "pending-full-refused": "a node rejected a call because its queue was full",
  "read-only-handed-over": "a read-only leader transferred leadership",
  "read-only-yielded": "a read-only node yielded to a writable voter",
  "read-only-led": "a read-only node led because no writable voter's log was up to date",
  "paused-leader-deposed": "a paused leader resumed after another had been elected",
  "queue-full": "a connection rejected a frame because its send buffer was full",
  "crash-before-first-commit": "a leader crashed before the no-op of its term was committed",
  "start-moved": "a log's first index advanced past a snapshot",
  "crash-in-snapshot": "a node crashed while it wrote a snapshot",
  "started-from-snapshot": "a node restarted from a snapshot",
  "started-from-checkpoint": "a node restarted from a checkpoint and read only the end of its log",
  "member-incomplete": "a member lacked retained entries",
  "gap-filled": "an incomplete member had every retained entry again",
  "start-outran-log": "a log ended before the group's first index, and was replaced by a leader's snapshot",
  "vote-replaced": "a new directory got the vote of a lost one",
  "old-disk-back": "a directory regained the vote that it had lost to another",
  "changed-by-two-leaders": "one leader removed a vote, and a different leader granted the next",
  "member-added": "a node was added to a group",
  "member-removed": "a member was removed",
} as const;

export type Situation = keyof typeof situations;

export const situationNames: readonly Situation[] = Object.keys(situations) as Situation[];
