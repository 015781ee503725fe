import { second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { queueClients as createService } from "#sim/models/queue/queue-clients";
import { clientScenario } from "./support/service-scenario.ts";

export const queueClients: Scenario = clientScenario({
  name: "queue-clients",
  summary: "queue clients pause and block, and have thin links",
  roles: { broker: 1, names: 1 },
  rolesMin: { broker: 1 },
  createService,
  duration: 55 * second,
  faults: {},
});
