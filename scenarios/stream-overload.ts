import type { Scenario } from "#sim/engine/scenario";
import { loadedStreams } from "#sim/models/system/overload/services/streams";
import { batches, bursts, largeWrites, overloadScenario, reader } from "./support/overload-scenario.ts";

export const streamOverload: Scenario = overloadScenario(
  {
    name: "stream-overload",
    summary: "proxies and bookies get more load than their hardware can take",
    roles: { bookie: [3, 4], proxy: [1, 2] },
  },
  loadedStreams,
  [...bursts, ...batches, largeWrites, reader],
);
