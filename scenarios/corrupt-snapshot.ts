import { kibibyte, millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { churningLoad } from "#sim/models/log/workload/loads";
import { logScenario } from "./support/log-scenario.ts";

/**
 * Snapshots and checkpoints are corrupted or deleted, on one node or on all but one. The group must recover
 * from the one intact copy, and a leader must not keep sending a snapshot that is corrupt. An operator
 * also swaps disks, and tries to remove a healthy voter while another is down.
 */
export const corruptSnapshot: Scenario = logScenario({
  name: "corrupt-snapshot",
  summary: "snapshots are corrupted on one node, or on all but one",
  nodes: [2, 3, 5],
  workload: { ...churningLoad, payloadBytesMin: 64, payloadBytesMax: 1_500 },
  faults: {
    "network.latencyMax": { oneIn: 2, low: 1 * millisecond, high: 32 * millisecond },
    "disk.slow": [0, 0.02],
    "disk.survive": [0, 1],
    "process.powerLoss": [0, 1],
    "process.downMin": 10 * millisecond,
    "process.downMax": [500 * millisecond, 4 * second],
    "log.keepBytes": { oneIn: 1, low: 8 * kibibyte, high: 256 * kibibyte },
    "log.checkpointBytes": { oneIn: 3, low: 8 * kibibyte, high: 256 * kibibyte },
  },
  reaches: ["start-moved", "started-from-snapshot", "start-outran-log"],
  disturbances: {
    corruptSnapshots: { first: 1 * second, min: 1 * second, max: 6 * second },
    secondFault: { first: 1 * second, about: 5 * second },
    snapshotCrash: { first: 1 * second, about: 8 * second },
    interruptDownload: { first: 1 * second, about: 2 * second },
    crashNode: { first: 1 * second, about: 10 * second },
    idleClients: { first: 1 * second, about: 8 * second },
    swapDisks: { first: 2 * second, min: 3 * second, max: 9 * second },
    finalOutage: { min: 10 * second, max: 10 * second },
  },
});
