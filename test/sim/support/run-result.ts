import { second } from "#core/base/units";
import type { RunResult } from "#sim/engine/scenario";
import { calmSettings } from "#sim/faults/settings";

/** The result of an uneventful run, for tests to vary. */
export const passedRun: RunResult = {
  scenario: "failover",
  seed: 1,
  verdict: "pass",
  simulatedMicros: 60 * second,
  events: 1,
  acked: 1,
  elections: 1,
  faults: {},
  traceHash: "",
  settings: calmSettings(),
  nodes: 3,
  situations: {},
  disturbances: {},
  atEnd: [],
};
