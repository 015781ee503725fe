import type { Scenario } from "#sim/engine/scenario";
import { loadedStreams } from "#sim/models/system/overload/services/streams";
import { largeWrites, overloadScenario, reader } from "./support/overload-scenario.ts";

export const streamOverload: Scenario = overloadScenario(
  {
    name: "stream-overload",
    summary: "proxies and bookies get more load than they can take",
    roles: { bookie: [3, 4], proxy: [1, 2] },
  },
  loadedStreams,
  [
    largeWrites,
    ["batch", "disk", 24, "shared"],
    ["burst", "disk", 1],
    ["burst", "link", 1],
    ["burst", "CPU", 1],
    ["batch", "link", 1],
    reader,
    ["burst", "disk", 12],
    ["burst", "link", 12],
  ],
);
