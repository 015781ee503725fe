import { second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { groupOutages as createService } from "#sim/models/queue/group-outages";
import { queueClients } from "./queue-clients.ts";

/** The workload itself stops a broker group and restarts the name server. There are no other faults. */
export const queueOutage: Scenario = {
  ...queueClients,
  name: "queue-outage",
  summary: "a broker group is down, and the name server restarts",
  roles: { broker: 1, names: 1, second: 1 },
  rolesMin: { broker: 1, names: 1, second: 1 },
  duration: 10 * second,
  faults: {},
  createService,
};
