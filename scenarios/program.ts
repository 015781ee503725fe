import { kibibyte, millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { regimeNames } from "#sim/faults/regimes";
import { Documents, drawCommand } from "#sim/models/log/program/documents";
import { DocumentsModel } from "#sim/models/log/program/documents-model";
import { type ProgramPlan, simulateProgram } from "#sim/models/log/program/simulate-program";

export const documentsPlan: ProgramPlan<Documents> = {
  application: () => new Documents(),
  reference: () => new DocumentsModel(),
  command: drawCommand,
  wrong: (documents) => documents.query(),
};

const base = simulateProgram(documentsPlan, {
  name: "program",
  summary: "programs apply each command once, with one outcome",
  duration: 30 * second,
  reaches: ["retry-deduplicated"],
});

/**
 * Nodes that run a program crash and are partitioned, and some restart from a snapshot of many chunks. Every
 * command must always have the outcome that the reference model gives it.
 */
export const program: Scenario = {
  ...base,
  regimes: regimeNames,
  disturbances: { ...base.disturbances, interleave: { about: 2 * second } },
  faults: {
    ...base.faults,
    // Frequent and slow enough for commands, checkpoints and snapshots to overlap.
    "log.keepBytes": { oneIn: 1, low: 24 * kibibyte, high: 256 * kibibyte },
    "log.checkpointBytes": { oneIn: 2, low: 4 * kibibyte, high: 64 * kibibyte },
    "disk.slow": [0, 0.1],
    "disk.syncMax": [1 * millisecond, 10 * millisecond],
  },
};
