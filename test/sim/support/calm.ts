import type { Scenario } from "#sim/engine/scenario";
import { standardLoad } from "#sim/models/log/workload/loads";
import { SimRun } from "#sim/run";

export const second = 1_000_000;

export const calm: Scenario = {
  name: "calm",
  summary: "nothing goes wrong",
  nodes: [3],
  duration: 60 * second,
  budget: "recoverable",
  workload: standardLoad,
  faults: {},
  nemesis: () => undefined,
};

/** A run of core's nodes in the middle of its load. */
export function inFlight(seed: number): SimRun {
  const run = new SimRun(calm, seed);
  while (run.now < 4 * second) run.advance(500);
  return run;
}
