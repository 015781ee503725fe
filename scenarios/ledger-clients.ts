import { second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { ClientService } from "#sim/models/system/overload/client-service";
import { loadedLedgers } from "#sim/models/system/overload/services/ledgers";
import { clientScenario } from "./support/service-scenario.ts";

export const ledgerClients: Scenario = clientScenario({
  name: "ledger-clients",
  summary: "ledger clients pause, and move large entries on thin links",
  roles: { bookie: [3, 4] },
  createService: (world) => new ClientService(world, loadedLedgers),
  duration: 15 * second,
  faults: {},
});
