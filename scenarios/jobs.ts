import { kibibyte, millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import type { JobPlan } from "#sim/models/jobs/job-run";
import { JobService } from "#sim/models/jobs/job-service";
import { program } from "./program.ts";

const plan: JobPlan = {
  producers: 4,
  workers: 2,
  lockMs: 2_000,
  turnDelay: 250 * millisecond,
  burstMax: 4,
  dataCharsMax: 16 * kibibyte,
  hasFaults: true,
};

/**
 * Producers and workers of jobs under the faults of `program`, with wrong clocks, and with disks that are full, lost
 * or corrupt. The log is several times larger than retention allows, so payloads are copied forward.
 */
export const jobs: Scenario = {
  ...program,
  name: "jobs",
  summary: "no job is lost, added twice or held by two workers",
  roles: { node: [1, 3, 3, 3, 5] },
  createService: (world) => new JobService(world, plan),
  duration: 12 * second,
  faults: {
    ...program.faults,
    "log.keepBytes": 0,
    "log.checkpointBytes": { oneIn: 2, low: 32 * kibibyte, high: 128 * kibibyte },
    "clock.skewMax": [0, 3 * second],
    "clock.jumpMax": [0, 10 * second],
    "clock.driftMax": [0, 10_000],
  },
  disturbances: {
    crashNode: { min: 2 * second, max: 6 * second },
    gracefulRestart: { min: 3 * second, max: 9 * second },
    powerLoss: { min: 6 * second, max: 20 * second },
    partition: { min: 2 * second, max: 8 * second },
    pause: { min: 2 * second, max: 8 * second },
    interleave: { about: 2 * second },
    snapshotCrash: { first: 1 * second, about: 8 * second },
    corruptSnapshots: { first: 1 * second, about: 12 * second },
    reelectLeader: { first: 1 * second, about: 6 * second },
    freezeLeader: { first: 1 * second, about: 20 * second },
    diskError: { first: 1 * second, about: 20 * second },
    clockJump: { min: 1 * second, max: 5 * second },
    fullDisk: { min: 4 * second, max: 15 * second },
    wipe: { min: 4 * second, max: 15 * second },
    corruptLog: { min: 4 * second, max: 15 * second },
  },
  reaches: ["session-evicted", "retry-deduplicated", "start-moved", "started-from-snapshot"],
};
