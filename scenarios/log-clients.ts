import { second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { ClientService } from "#sim/models/system/overload/client-service";
import { loadedLog } from "#sim/models/system/overload/services/log";
import { clientScenario } from "./support/service-scenario.ts";

export const logClients: Scenario = clientScenario({
  name: "log-clients",
  summary: "log clients pause, and move large entries on thin links",
  roles: { log: 3 },
  createService: (world) => new ClientService(world, loadedLog),
  duration: 15 * second,
  faults: {},
});
