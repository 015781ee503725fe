import { second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { ClientService } from "#sim/models/system/overload/client-service";
import { loadedStreams } from "#sim/models/system/overload/services/streams";
import { clientScenario } from "./support/service-scenario.ts";

export const streamClients: Scenario = clientScenario({
  name: "stream-clients",
  summary: "stream clients pause, and move large records on thin links",
  roles: { bookie: 3, proxy: [1, 2] },
  createService: (world) => new ClientService(world, loadedStreams),
  duration: 15 * second,
  faults: {},
});
