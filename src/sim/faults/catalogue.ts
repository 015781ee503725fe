/**
 * The catalogue of nemesis faults. A scenario gives a fault an interval, the knob `nemesis.NAME` holds the
 * effective interval, and `plan.ts` starts it. Add new faults at the end, so that existing seeds keep their
 * random values.
 */
const startedFaults = {
  crashLeader: "the leader crashes",
  crashNode: "any node crashes",
  gracefulRestart: "a node is shut down gracefully and restarted",
  powerLoss: "all nodes lose power at almost the same time",
  aimedCrash: "a node crashes at an especially dangerous point",
  partition: "the network is partitioned",
  clog: "frames in one direction between two nodes are delayed",
  loneAppend: "a leader's first entry reaches only one slow disk, and the leader loses power",
  lateTransfer: "a leader's request to campaign is delayed, sometimes until it has aborted the transfer",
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
  repairError: "a write or a sync fails just after corruption was repaired",
  crashDuringTruncation: "a node crashes while it truncates its unreplicated entries",
  rollCrash: "a process is killed while creating a segment, and loses power soon after its restart",
  corruptSuffix: "an old leader's unreplicated entries are corrupted as it crashes",
  laneLag: "entries between two nodes are delayed while heartbeats and responses pass, or vice versa",
  firstEntriesLag: "a new leader's first entries to a follower are delayed",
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
  finalOutage: "about this long before the faults end, a follower crashes and later needs a corrupt snapshot",
  crashDuringFetch: "a node restarts just after it has requested copies of its corrupt records",
  replaceDisks: "disks are replaced one at a time, whenever the members' status allows it",
} as const;

/** Faults that a service injects itself, with a `ServiceFault`. The knob holds the mean interval. */
const periodicFaults = {
  metadataPartition: "a process is partitioned from the single metadata tree, for up to 12 s",
  lockDeletion: "an operator deletes a lock's znode with those of its contenders",
  wrongMetadata: "bookies are connected to empty, foreign or restored metadata",
  diskAccident: "a bookie's files are corrupted, lost, swapped or rolled back, and later restored",
  corruptEntryLog: "a record or an index of an entry log is corrupted permanently",
  smallVolume: "the volumes of a bookie's ledger directories shrink",
  salvage: "a bookie loses some of its files, and is salvaged",
  decommission: "a bookie is decommissioned, erased and added again",
  indexAccident: "a broker's index is corrupted, or deleted while the broker is down",
  wrongClock:
    "a minority of each kind of server, or a single one, starts with its clock wrong by any amount, and it jumps",
} as const;

/** The same, but the knob holds N: the fault takes one in N of the opportunities that its description names. */
const occasionalFaults = {
  metadataLag: "a run's reads of the single metadata tree are stale unless they are synced",
  metadataBreak: "a request to the single metadata tree breaks its connection",
  crashDuringRestore: "a step of a metadata server's restore from a snapshot ends in a crash",
  readOnlyBookie: "a bookie starts as read-only",
  bookieWithoutBatches: "a bookie starts as one that accepts no batches of adds",
  oldWatermark: "a bookie starts with a watermark as release 0.5 wrote it",
  startupMetadata: "a bookie starts with a lagging metadata server, or may not read one ledger's znode",
  protectedLedger: "a bookie starts, and its garbage collector may not read its oldest ledger's znode",
  backgroundBug: "a bookie starts, and its garbage collector throws a bug",
  lostRegistration: "a bookie starts, and its registration is deleted",
  anonymousBookies: "a check of bookies that state no identity follows a stop or a move of one",
  journalCrash: "a large or unforced entry is only in a bookie's journal, and the power fails",
  failedShutdown: "an add with deferred sync is followed by a shutdown, in which the journal's sync fails",
  corruptResponse: "an entry that a bookie returns has a flipped bit",
  lateAcknowledgement: "a ledger has one acknowledgement delayed, and a later one replaced by an error",
  unreadableLedger: "a ledger is unreadable on all bookies for a moment",
  failedRecovery: "a ledger that is recovered while a bookie is absent fails all fencing reads for a while",
  recoveryDuringForce: "a ledger with deferred sync is recovered during a force on restarted bookies",
  failedCopy: "a copy that repair or recovery has stored is reported as failed",
  lostLock: "a ledger's repair loses its under-replication lock during a copy",
  cancelledBackup: "a ledger is copied, and the backup or the restore is cancelled",
  backupPowerLoss: "a backup or a restore is interrupted by a power loss",
  stalledBackup: "a backup opens, renames or removes a file, and stalls until its lock has expired",
  brokerClockError: "a run's brokers have wall clocks that are wrong for a moment every few seconds",
  brokerDiskLimit: "a run's brokers exceed their disk limit for a second",
  brokerReadError: "a broker's read of a message fails; that of a delayed message more often",
  brokerBufferFull: "a broker's response finds the send buffer full",
  brokerReset: "a broker begins a read or completes an append, and the client's connection is reset",
  lockHolderPartition: "a client acquires a lock, and is partitioned for up to 9 s",
  lockResponseLoss: "a client asks for a lock, and receives nothing for up to 3 s",
  workerCrash: "a queue worker has run for a moment, and its process crashes",
  proxyRestart: "a gRPC proxy has run for a moment, and is replaced in a planned restart",
  workerStall: "a queue worker has run for a moment, and its process stalls for up to 3 s",
  lateReport: "a metadata server's report about its sessions fails, and is appended up to 4 s later",
  metadataRestore: "an operator restores metadata that is older than a bookie, and erases that bookie",
  cookieRestore: "an operator starts a bookie from an old copy of its disk, with `restorecookie`",
  cutOffDecommission: "an operator decommissions a running bookie that is cut off from the metadata",
} as const;

export type PeriodicFault = keyof typeof periodicFaults;
export type ServiceFaultName = PeriodicFault | keyof typeof occasionalFaults;

export const faultDescriptions: typeof startedFaults & typeof periodicFaults & typeof occasionalFaults = {
  ...startedFaults,
  ...periodicFaults,
  ...occasionalFaults,
};

export function isOccasional(name: NemesisFault): boolean {
  return name in occasionalFaults;
}

export function isServiceFault(name: NemesisFault): name is ServiceFaultName {
  return !(name in startedFaults);
}

/** The name of a service's fault in traces, decisions and counts. */
export function kindOf(name: ServiceFaultName): string {
  return name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
}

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
  replaceDisks: { min: 3 },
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
  if (isServiceFault(name)) return machines > nodes;
  const count = appliesToAnyMachine.has(name) ? machines : nodes;
  const { min, max = count } = sizes[name] ?? { min: 1 };
  return min <= count && count <= max;
}

export const faultNames: readonly NemesisFault[] = Object.keys(faultDescriptions) as NemesisFault[];
