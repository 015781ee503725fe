import { second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { regimeNames } from "#sim/faults/regimes";
import { lockUsers } from "#sim/models/lock/lock-users";
import { metadata, metadataServerFaults } from "./metadata.ts";
import { serviceScenario } from "./support/service-scenario.ts";

/** The real lock client, under the faults of the metadata servers. */
export const locks: Scenario = serviceScenario({
  name: "locks",
  summary: "lock holders are cut off while metadata servers fail",
  roles: { server: [1, 3, 3, 3, 3, 5] },
  rolesMin: { server: 1 },
  createService: lockUsers,
  duration: 30 * second,
  regimes: [...regimeNames, "paused-clients", "fresh-clients"],
  faults: metadata.faults,
  disturbances: {
    ...metadataServerFaults,
    lockHolderPartition: { oneIn: [0, 6, 20] },
    lockResponseLoss: { oneIn: [4, 10, 30] },
    lockDeletion: { every: [0, 2 * second, 2 * second, 6 * second] },
  },
});
