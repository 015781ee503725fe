import type { SimulateOptions } from "#simulate/simulate";
import { checkNoInternalError } from "../support/logs.ts";
import type { Episode, Plan } from "./episodes.ts";

export type StatusSimulation = SimulateOptions<readonly Episode[], Plan>;

/** The client injects the faults, and throws if status is wrong. */
export const statusOptions: Omit<StatusSimulation, "hosts" | "client"> = {
  data: {},
  seconds: 1,
  timeoutSeconds: 900,
  shrink: false,
  check: (_, { logs }) => checkNoInternalError(logs),
};
