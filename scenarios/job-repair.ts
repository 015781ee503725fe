import type { Scenario } from "#sim/engine/scenario";
import { jobRepairs as createService } from "#sim/models/queue/job-repairs";
import { jobRetention } from "./job-retention.ts";

/** An operator's calls of the real queue client, under the faults of `job-retention`. */
export const jobRepair: Scenario = {
  ...jobRetention,
  name: "job-repair",
  summary: "an operator pauses a group, and repairs its dead letters",
  createService,
};
