/**
 * The catalogue of nemesis faults. A scenario gives a fault an interval, the knob `nemesis.NAME` holds the
 * effective interval, and `plan.ts` starts it. Add new faults at the end, so that existing seeds keep their
 * random values.
 */
export const faultDescriptions = {
  crashLeader: "the leader crashes",
  crashNode: "any node crashes",
  gracefulRestart: "a node is shut down gracefully and restarted",
  powerLoss: "all nodes lose power at almost the same time",
  aimedCrash: "a node crashes at an especially dangerous point",
  partition: "the network is partitioned",
  clog: "frames in one direction between two nodes are delayed",
  loneAppend: "a leader's first entry reaches only one slow disk, and the leader loses power",
  lateTransfer: "a request to campaign arrives after the leadership transfer was aborted",
  freezeLeader:
    "the leader is paused and isolated, then receives client calls before it learns of its successor",
  pause: "a process is paused",
  slowDisk: "a disk becomes many times slower",
  diskError: "a disk's next write or sync fails, often during a campaign, an append or a truncation",
  corruptLog: "part of a node's log is corrupted, usually as it crashes",
  wipe: "a voter's directory is wiped",
  clockJump: "a wall clock jumps",
  readOnly: "a node is made read-only",
  allReadOnly: "all nodes are made read-only",
  fullDisk: "disks fill up: one, a majority or all",
  delayVoteRequests: "a candidate's vote requests are delayed, so that a rival wins its term",
  repairError: "a sync fails just after corruption was repaired",
  crashDuringTruncation: "the power fails while an old leader truncates its unreplicated entries",
  rollCrash: "a process is killed while creating a segment, and loses power soon after its restart",
  corruptSuffix: "an old leader's unreplicated entries are corrupted as it crashes",
  laneLag: "entries between two nodes are delayed while heartbeats and responses pass, or vice versa",
  firstEntriesLag: "a new leader's entries to all followers are delayed",
  corruptAfterShutdown: "the last batch of a cleanly closed log is corrupted",
  delayHeartbeatResponses:
    "a paused leader receives responses to its last heartbeats after newer client calls",
  staleTermResponses:
    "a re-elected leader receives responses from its former term, about entries that it has since truncated",
  sessionStorm: "the leader crashes after a commit, and new clients open more sessions than the nodes retain",
  loseRepair:
    "a process exits before a repair is synced, and the power fails once the next process has recovered",
  divergentSuffixes:
    "two leaders take turns appending unreplicated entries; part of the first one's suffix, which spans several terms, is temporarily or permanently unreadable while the second one's entries replace it",
  loseTruncation:
    "a process exits before a truncation is synced, and the power fails once the next process has recovered",
  removalCrash: "a process crashes while a truncation deletes segments",
  loadError: "a leader's next read fails just as a lagging follower rejoins",
  hungDisk: "the leader's disk hangs during a burst of appends",
  snapshotCrash: "a process crashes while it writes or fetches a snapshot, or deletes the entries before it",
  crashDuringBootstrap: "processes crash up to three times while a new group bootstraps",
  isolateTransferee: "the target of a leadership transfer campaigns, but its messages are delayed",
  readOutage: "all reads from a disk fail for a while",
  nearlyFull: "the leader's disk fills up just after a segment roll, and clients make large appends",
  idleClients: "all clients are idle for a few seconds",
  duplicateProcess: "a second process starts with the id of a running node and a different directory",
  interruptHandOver:
    "after a step of a hand-over, a request is delayed or lost, or the process pauses or crashes",
  secondFault: "a machine fails again while it recovers from a crash or a pause",
  corruptSnapshots: "snapshots and checkpoints are corrupted or deleted, on one node or on all but one",
  interruptDownload: "a step of a snapshot transfer is held or fails, or the leader crashes or changes at it",
  reuseAddresses: "servers restart at each other's addresses, or a server of another cluster gets one",
  interleave: "a single disk operation or message is held while something else happens, or is interrupted",
  reelectLeader: "the leader is deposed during a step of its work, and then leads again",
  metadataOutage: "a process loses the metadata during one of its calls, for longer than its session",
  race: "a step on a ledger or a stream is held while a competing operation runs, or starts and stalls",
  stepError: "a disk operation at a rare call site fails",
  holdRead: "a leader's read of its log is held while replication continues or a follower restarts",
  lostDisk: "a voter loses its disk, which sometimes returns after it has been replaced",
  swapDisks: "a follower briefly runs on a new disk, and its old disk returns",
  changeMembers: "a group grows to all nodes, and shrinks again",
  interruptMembershipChange: "a leader crashes or is partitioned just after it appends a membership",
  strandEntry: "a leader is isolated as it appends an entry of its own, and later leads again",
  finalOutage: "once, this long before the faults end, a follower crashes and later needs a corrupt snapshot",
} as const;

/** The name of a fault that the nemesis can inject. */
export type NemesisFault = keyof typeof faultDescriptions;

/** The group sizes that a fault applies to, where that is not every size. */
const sizes: { readonly [name in NemesisFault]?: { readonly min: number; readonly max?: number } } = {
  partition: { min: 2 },
  clog: { min: 2 },
  freezeLeader: { min: 2 },
  delayVoteRequests: { min: 2 },
  laneLag: { min: 2 },
  loneAppend: { min: 3 },
  crashDuringTruncation: { min: 3 },
  corruptSuffix: { min: 3 },
  delayHeartbeatResponses: { min: 3 },
  isolateTransferee: { min: 2 },
  // The other nodes must be able to commit without the leader.
  hungDisk: { min: 3 },
  // With more nodes, the rest would elect a third leader.
  divergentSuffixes: { min: 3, max: 3 },
  staleTermResponses: { min: 5 },
  duplicateProcess: { min: 3 },
  interruptDownload: { min: 3 },
  reelectLeader: { min: 3 },
  holdRead: { min: 3 },
  corruptSnapshots: { min: 2 },
  reuseAddresses: { min: 3 },
  swapDisks: { min: 2 },
  changeMembers: { min: 3 },
  finalOutage: { min: 3 },
};

/** Faults that apply to any machine, not only to the log's nodes. */
const appliesToAnyMachine: ReadonlySet<NemesisFault> = new Set([
  "crashNode",
  "gracefulRestart",
  "powerLoss",
  "partition",
  "clog",
  "laneLag",
  "pause",
  "slowDisk",
  "corruptLog",
  "wipe",
  "clockJump",
  "fullDisk",
  "crashDuringBootstrap",
  "readOutage",
  "interruptHandOver",
  "secondFault",
  "reuseAddresses",
  "interleave",
  "metadataOutage",
  "race",
  "stepError",
  "idleClients",
] as const);

/** Whether a fault can have any effect with this many nodes and machines. */
export function isApplicable(name: NemesisFault, nodes: number, machines: number = nodes): boolean {
  const count = appliesToAnyMachine.has(name) ? machines : nodes;
  const { min, max = count } = sizes[name] ?? { min: 1 };
  return min <= count && count <= max;
}

export const faultNames: readonly NemesisFault[] = Object.keys(faultDescriptions) as NemesisFault[];
