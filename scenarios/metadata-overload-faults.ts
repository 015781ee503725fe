import type { Scenario } from "#sim/engine/scenario";
import { loadedMetadata } from "#sim/models/system/overload/services/metadata";
import { overloadWithFaults } from "./support/overload-scenario.ts";

export const metadataOverloadFaults: Scenario = overloadWithFaults(
  {
    name: "metadata-overload-faults",
    summary: "metadata servers fail while their queues are full",
    roles: { metadata: 3 },
  },
  loadedMetadata,
);
