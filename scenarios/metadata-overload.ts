import type { Scenario } from "#sim/engine/scenario";
import { loadedMetadata } from "#sim/models/system/overload/services/metadata";
import { batches, bursts, catchUp, largeWrites, overloadScenario } from "./support/overload-scenario.ts";

export const metadataOverload: Scenario = overloadScenario(
  {
    name: "metadata-overload",
    summary: "metadata servers get more load than their hardware can take",
    roles: { metadata: 3 },
  },
  loadedMetadata,
  [["snapshot", "3 Mbit/s", 1], ...batches, largeWrites, catchUp, ...bursts],
);
