import { second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { EventClients } from "#sim/models/events/event-clients";
import { clientScenario } from "./support/service-scenario.ts";

export const eventClients: Scenario = clientScenario({
  name: "event-clients",
  summary: "new clients append and read events on thin links",
  roles: { node: [1, 3] },
  rolesMin: { node: 1 },
  createService: (world) => new EventClients(world),
  duration: 15 * second,
  faults: {},
});
