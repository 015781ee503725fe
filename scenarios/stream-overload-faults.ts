import type { Scenario } from "#sim/engine/scenario";
import { loadedStreams } from "#sim/models/system/overload/services/streams";
import { overloadWithFaults } from "./support/overload-scenario.ts";

export const streamOverloadFaults: Scenario = overloadWithFaults(
  {
    name: "stream-overload-faults",
    summary: "proxies and bookies fail while their queues are full",
    roles: { bookie: [3, 4], proxy: [1, 2] },
  },
  loadedStreams,
);
