import { second } from "../../../../core/base/units.ts";
import type { WorkloadOptions } from "../../../engine/scenario.ts";

/** The workload of most scenarios: mostly small appends, single and batched, plus every kind of read. */
export const standardLoad: WorkloadOptions = {
  clients: 4,
  appendsPerSecond: 30,
  getsPerSecond: 4,
  readIndexesPerSecond: 4,
  tails: 1,
  payloadBytesMin: 16,
  payloadBytesMax: 200,
  batchMax: 6,
};

/** The same, with clients that reconnect, leadership transfers and bursts. */
export const churningLoad: WorkloadOptions = {
  ...standardLoad,
  sessionSpan: 12 * second,
  transferEvery: 4 * second,
  burstEvery: 20 * second,
};
