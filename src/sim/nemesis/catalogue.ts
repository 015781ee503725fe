/**
 * The catalogue of nemesis faults. A scenario gives a fault an interval, the knob `nemesis.NAME` holds the
 * effective interval, and `plan.ts` starts it. Add new faults at the end, so that existing seeds keep their
 * random values.
 */
export const faultDescriptions = {
  crashLeader: "the leader crashes",
  crashNode: "any node crashes",
  orderlyRestart: "a node is shut down gracefully and restarted",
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
  rot: "part of a node's log is corrupted, usually as it crashes",
  wipe: "a voter's directory is wiped",
  clockJump: "a wall clock jumps",
  readOnly: "a node is made read-only",
  allReadOnly: "all nodes are made read-only",
  fullDisk: "disks fill up: one, a majority or all",
  outrun: "a candidate's vote requests are delayed, so that a rival wins its term",
  mendingError: "a sync fails just after corruption was repaired",
  cutTail: "the power fails while an old leader truncates its unreplicated entries",
  rollCrash:
    "a process is killed while creating a segment, then loses power when the log rolls into that segment",
  rotTail: "an old leader's unreplicated entries are corrupted as it crashes",
  laneLag: "entries between two nodes are delayed while heartbeats and responses pass, or vice versa",
  firstEntriesLag: "a new leader's entries to all followers are delayed",
  closedRot: "the last batch of a cleanly closed log is corrupted",
  heldAnswers: "a paused leader receives responses to its last heartbeats after newer client calls",
  formerAnswers:
    "a re-elected leader receives responses from its former term, about entries that it has since truncated",
  crowd: "the leader crashes after a commit, and new clients open more sessions than the nodes retain",
  lostMending:
    "a process exits before a repair is synced, and the power fails once the next process has recovered",
  rivalTails:
    "two leaders take turns appending unreplicated entries; part of the first one's suffix, which spans several terms, is temporarily or permanently unreadable while the second one's entries replace it",
  lostCut:
    "a process exits before a truncation is synced, and the power fails once the next process has recovered",
  removalCrash: "a process crashes while a truncation deletes segments",
  loadError: "a leader's next read fails just as a lagging follower rejoins",
  hungDisk: "the leader's disk hangs during a burst of appends",
  snapshotCrash: "a process crashes while it writes or fetches a snapshot, or deletes the entries before it",
  foundingCrash: "processes crash up to three times while a new group bootstraps",
  muteHeir: "the target of a leadership transfer campaigns, but its messages are delayed",
  readOutage: "all reads from a disk fail for a while",
  nearlyFull: "the leader's disk fills up just after a segment roll, and clients make large appends",
  lull: "all clients are idle for a few seconds",
  secondProcess: "a second process starts with the id of a running node and a different directory",
  interruptHandOver:
    "after a step of a hand-over, a request is delayed or lost, or the process pauses or crashes",
  secondFault: "a machine fails again while it recovers from a crash or a pause",
  corruptSnapshots: "snapshots and checkpoints are corrupted or deleted, on one node or on all but one",
  interruptDownload: "the leader crashes while a follower fetches its snapshot",
  reuseAddresses: "servers restart at each other's addresses, or a server of another cluster gets one",
} as const;

export type Disturbance = keyof typeof faultDescriptions;

/** Standard names that `--override` also accepts. Output uses the names above, which key the random streams. */
export const faultAliases: Readonly<Record<string, Disturbance>> = {
  corruptLog: "rot",
  corruptSuffix: "rotTail",
  corruptAfterShutdown: "closedRot",
  crashDuringTruncation: "cutTail",
  loseTruncation: "lostCut",
  repairError: "mendingError",
  loseRepair: "lostMending",
  delayVoteRequests: "outrun",
  divergentSuffixes: "rivalTails",
  isolateTransferee: "muteHeir",
  sessionStorm: "crowd",
  idleClients: "lull",
  gracefulRestart: "orderlyRestart",
  staleTermResponses: "formerAnswers",
  delayHeartbeatResponses: "heldAnswers",
  crashDuringBootstrap: "foundingCrash",
  duplicateProcess: "secondProcess",
};

/** The group sizes that a fault applies to, where that is not every size. */
const sizes: { readonly [name in Disturbance]?: { readonly min: number; readonly max?: number } } = {
  partition: { min: 2 },
  clog: { min: 2 },
  freezeLeader: { min: 2 },
  outrun: { min: 2 },
  laneLag: { min: 2 },
  loneAppend: { min: 3 },
  cutTail: { min: 3 },
  rotTail: { min: 3 },
  heldAnswers: { min: 3 },
  muteHeir: { min: 2 },
  // The other nodes must be able to commit without the leader.
  hungDisk: { min: 3 },
  // With more nodes, the rest would elect a third leader.
  rivalTails: { min: 3, max: 3 },
  formerAnswers: { min: 5 },
  secondProcess: { min: 3 },
  interruptDownload: { min: 3 },
  corruptSnapshots: { min: 2 },
  reuseAddresses: { min: 3 },
};

/** Faults that apply to any machine, not only to the log's nodes. */
const appliesToAnyMachine: ReadonlySet<Disturbance> = new Set([
  "crashNode",
  "orderlyRestart",
  "powerLoss",
  "partition",
  "clog",
  "laneLag",
  "pause",
  "slowDisk",
  "rot",
  "wipe",
  "clockJump",
  "fullDisk",
  "foundingCrash",
  "readOutage",
  "interruptHandOver",
  "secondFault",
  "reuseAddresses",
] as const);

/** Whether a fault can have any effect with this many nodes and machines. */
export function isApplicable(name: Disturbance, nodes: number, machines: number = nodes): boolean {
  const count = appliesToAnyMachine.has(name) ? machines : nodes;
  const { min, max = count } = sizes[name] ?? { min: 1 };
  return min <= count && count <= max;
}

export const faultNames: readonly Disturbance[] = Object.keys(faultDescriptions) as Disturbance[];
