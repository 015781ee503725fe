import type { Scenario } from "#sim/engine/scenario";
import { loadedLog } from "#sim/models/system/overload/services/log";
import {
  batches,
  bursts,
  catchUp,
  largeWrites,
  overloadScenario,
  reader,
} from "./support/overload-scenario.ts";

export const logOverload: Scenario = overloadScenario(
  {
    name: "log-overload",
    summary: "log nodes get more load than their hardware can take",
    roles: { log: 3 },
  },
  loadedLog,
  [largeWrites, catchUp, ...batches, ...bursts, reader],
);
