import type { Scenario } from "#sim/engine/scenario";
import { jobRetention as createService } from "#sim/models/queue/job-retention";
import { jobQueue } from "./job-queue.ts";

/** The real queue client on brokers with the default rule of retention, under the faults of `job-queue`. */
export const jobRetention: Scenario = {
  ...jobQueue,
  name: "job-retention",
  summary: "queue workers stop for longer than the retention time",
  roles: { broker: 3, names: 1 },
  rolesMin: { broker: 1 },
  createService,
};
