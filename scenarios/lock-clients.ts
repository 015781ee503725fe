import { second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { lockLeaders } from "#sim/models/lock/lock-users";
import { clientScenario } from "./support/service-scenario.ts";

export const lockClients: Scenario = clientScenario({
  name: "lock-clients",
  summary: "lock clients pause, and make bursts of calls on thin links",
  roles: { server: [1, 3] },
  rolesMin: { server: 1 },
  createService: lockLeaders,
  duration: 30 * second,
  faults: {},
});
