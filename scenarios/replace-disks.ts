import { kibibyte, millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { standardLoad } from "#sim/models/log/workload/loads";
import { logScenario } from "./support/log-scenario.ts";

/**
 * An operator replaces disks one at a time, whenever the members' status allows it. Base snapshots are corrupt, so a
 * new disk starts from a later snapshot, and must fetch the retained entries before it. Those copies are corrupted too.
 */
export const replaceDisks: Scenario = logScenario({
  name: "replace-disks",
  summary: "disks are replaced whenever the status allows it",
  nodes: [3, 3, 5],
  workload: { ...standardLoad, payloadBytesMin: 64, payloadBytesMax: 1_500 },
  faults: {
    "network.latencyMax": { oneIn: 2, low: 1 * millisecond, high: 32 * millisecond },
    "network.loss": [0, 0.02],
    "disk.slow": [0, 0.02],
    "disk.survive": [0, 1],
    "process.powerLoss": [0, 1],
    "process.downMin": 10 * millisecond,
    "process.downMax": [500 * millisecond, 6 * second],
    "log.keepBytes": { oneIn: 1, low: 64 * kibibyte, high: 512 * kibibyte },
    "log.checkpointBytes": { oneIn: 3, low: 8 * kibibyte, high: 256 * kibibyte },
  },
  reaches: ["start-moved", "start-outran-log", "member-incomplete", "gap-filled"],
  disturbances: {
    replaceDisks: { first: 4 * second, min: 200 * millisecond, max: 2 * second },
    corruptSnapshots: { first: 4 * second, about: 5 * second },
    corruptLog: { first: 4 * second, min: 2 * second, max: 10 * second },
    crashNode: { first: 4 * second, about: 8 * second },
    interruptDownload: { first: 4 * second, about: 6 * second },
  },
});
