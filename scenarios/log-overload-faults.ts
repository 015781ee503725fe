import type { Scenario } from "#sim/engine/scenario";
import { loadedLog } from "#sim/models/system/overload/services/log";
import { overloadWithFaults } from "./support/overload-scenario.ts";

export const logOverloadFaults: Scenario = overloadWithFaults(
  { name: "log-overload-faults", summary: "log nodes fail while their queues are full", roles: { log: 3 } },
  loadedLog,
);
