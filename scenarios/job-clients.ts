import { kibibyte, second } from "#core/base/units";
import { defaultLimits } from "#core/node/config";
import type { Scenario } from "#sim/engine/scenario";
import type { JobPlan } from "#sim/models/jobs/job-run";
import { JobService } from "#sim/models/jobs/job-service";
import { clientScenario } from "./support/service-scenario.ts";

const limits = { ...defaultLimits, segmentBytes: 8_192 * kibibyte, reserveBytes: 256 * kibibyte };

/** A lock outlasts the delivery of the largest job on a thin link. */
const plan: JobPlan = {
  producers: 1,
  workers: 1,
  lockMs: 300_000,
  turnDelay: 1 * second,
  burstMax: 40,
  dataCharsMax: 32 * kibibyte,
  hasFaults: false,
};

export const jobClients: Scenario = clientScenario({
  name: "job-clients",
  summary: "producers and workers of jobs run on thin links",
  roles: { node: [1, 3] },
  rolesMin: { node: 1 },
  createService: (world) => new JobService(world, plan, limits),
  duration: 15 * second,
  faults: {},
});
