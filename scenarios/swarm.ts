import { kibibyte, mebibyte, millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { situationNames } from "#sim/engine/situations";
import type { Sometimes } from "#sim/faults/plan";
import { regimeNames } from "#sim/faults/regimes";
import { churningLoad } from "#sim/models/log/workload/loads";
import { brokerFailover } from "./broker-failover.ts";
import { brokerPartition } from "./broker-partition.ts";
import { ledger } from "./ledger.ts";
import { ledgerDiskFull } from "./ledger-disk-full.ts";
import { ledgerFailover } from "./ledger-failover.ts";
import { ledgerLostDisk } from "./ledger-lost-disk.ts";
import { ledgerPartition } from "./ledger-partition.ts";
import { ledgerReadonly } from "./ledger-readonly.ts";
import { lostDisks } from "./lost-disk.ts";
import { members } from "./members.ts";
import { metadata } from "./metadata.ts";
import { streamFailover } from "./stream-failover.ts";
import { streamOperations } from "./stream-operations.ts";
import { streamPartition } from "./stream-partition.ts";

/** If enabled in a run, the fault starts after the first second and recurs about this many seconds apart. */
const sometimes = (seconds: number): Sometimes => ({ first: 1 * second, about: seconds * second });

/**
 * A random mix of everything. Each fault is enabled in about half of the runs, at between half and twice its
 * interval. Runs have any number of nodes, one or two groups, and mild network and disk faults of every kind.
 * Every fourth seed runs one of the services instead.
 */
export const swarm: Scenario = {
  name: "swarm",
  summary: "a random mix of all faults",
  nodes: [1, 2, 3, 5, 7],
  groups: [1, 1, 2],
  services: [
    ledger,
    streamFailover,
    streamPartition,
    metadata,
    brokerFailover,
    ledgerFailover,
    ledgerReadonly,
    ledgerDiskFull,
    ledgerPartition,
    ledgerLostDisk,
    brokerPartition,
    lostDisks,
    members,
    streamOperations,
  ],
  duration: 60 * second,
  budget: "recoverable",
  workload: churningLoad,
  faults: {
    "network.latencyMax": { oneIn: 2, low: 1 * millisecond, high: 32 * millisecond },
    "network.slow": [0, 0.03],
    "network.loss": [0, 0.02],
    "network.duplicate": [0, 0.03],
    "network.duplicateMax": [0, 3 * second],
    "network.reset": [0, 0.0005],
    "network.refuse": [0, 0.05],
    "network.stall": [0, 0.001],
    "network.halfOpen": [0, 0.5],
    "network.bufferBytes": { oneIn: 3, low: kibibyte, high: mebibyte },
    "network.bufferFrames": { oneIn: 3, low: 2, high: 1_024 },
    "network.bytesPerSecond": { oneIn: 6, low: 512 * kibibyte, high: 8 * mebibyte },
    "disk.slow": [0, 0.02],
    "disk.syncMax": [1 * millisecond, 15 * millisecond],
    "disk.stall": [0, 0.0003],
    "disk.stallMax": [100 * millisecond, 1 * second],
    "disk.survive": [0, 1],
    "disk.ioError": [0, 0.0001],
    "disk.readError": [0, 0.002],
    "disk.writeError": [0, 0.0002],
    "disk.syncError": [0, 0.0005],
    "disk.bitRot": [0, 0.4],
    "disk.rot": [0, 0.02],
    "disk.staleRead": [0, 0.01],
    "disk.misdirectedRead": [0, 0.01],
    "disk.misdirectedWrite": [0, 0.002],
    "clock.skewMax": [0, 3_600 * second],
    "clock.driftMax": [0, 20_000],
    "clock.jumpMax": [1 * second, 600 * second],
    "process.powerLoss": [0, 1],
    "process.downMin": 10 * millisecond,
    "process.downMax": [50 * millisecond, 3 * second],
    "process.pauseMax": [200 * millisecond, 2 * second],
    "process.sessionsSpread": { oneIn: 3, low: 2, high: 4 },
    "operator.away": { oneIn: 4, low: 1, high: 1 },
    "operator.majorityFirst": 1,
    "load.entryBytesMax": { oneIn: 3, low: kibibyte, high: 4 * kibibyte },
    "log.keepBytes": { oneIn: 4, low: 8 * kibibyte, high: 128 * kibibyte },
    "log.checkpointBytes": { oneIn: 3, low: 8 * kibibyte, high: 256 * kibibyte },
  },
  reaches: situationNames,
  floor: { simulated: 60 * second, acked: 1_000, faults: 15 },
  regimes: regimeNames,
  disturbances: {
    interleave: { about: 2 * second },
    reelectLeader: sometimes(8),
    crashLeader: sometimes(5),
    crashNode: sometimes(8),
    gracefulRestart: sometimes(20),
    powerLoss: sometimes(12),
    aimedCrash: sometimes(5),
    partition: sometimes(6),
    clog: { ...sometimes(6), last: { min: 100 * millisecond, max: 2 * second } },
    loneAppend: sometimes(6),
    lateTransfer: sometimes(6),
    freezeLeader: sometimes(10),
    pause: sometimes(9),
    slowDisk: sometimes(9),
    diskError: sometimes(10),
    corruptLog: sometimes(6),
    wipe: sometimes(25),
    clockJump: sometimes(4),
    readOnly: { ...sometimes(7), last: { min: 500 * millisecond, max: 5 * second } },
    allReadOnly: { ...sometimes(25), last: { min: 1 * second, max: 3 * second } },
    fullDisk: { ...sometimes(9), last: { min: 1 * second, max: 10 * second } },
    delayVoteRequests: sometimes(6),
    repairError: sometimes(10),
    crashDuringTruncation: sometimes(6),
    rollCrash: sometimes(4),
    corruptSuffix: sometimes(8),
    laneLag: sometimes(3),
    firstEntriesLag: sometimes(5),
    corruptAfterShutdown: sometimes(9),
    delayHeartbeatResponses: sometimes(6),
    staleTermResponses: sometimes(8),
    sessionStorm: sometimes(9),
    loseRepair: sometimes(6),
    divergentSuffixes: sometimes(6),
    loseTruncation: sometimes(6),
    removalCrash: sometimes(3),
    loadError: sometimes(4),
    hungDisk: sometimes(9),
    snapshotCrash: sometimes(4),
    crashDuringBootstrap: { about: 40 * millisecond },
    isolateTransferee: sometimes(6),
    readOutage: sometimes(8),
    nearlyFull: sometimes(6),
    idleClients: sometimes(15),
    interruptDownload: sometimes(5),
    reuseAddresses: sometimes(20),
    secondFault: sometimes(10),
    corruptSnapshots: sometimes(6),
    stepError: sometimes(6),
    holdRead: sometimes(6),
    crashDuringFetch: sometimes(4),
  },
};
