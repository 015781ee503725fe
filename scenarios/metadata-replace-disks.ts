import { kibibyte, millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { metadataClients } from "#sim/models/metadata/participants";
import { mildFaults, serviceScenario } from "./support/service-scenario.ts";

/** As `replace-disks`, under clients with sessions and watches. */
export const metadataReplaceDisks: Scenario = serviceScenario({
  name: "metadata-replace-disks",
  summary: "disks of metadata servers are replaced in turn",
  roles: { server: 3 },
  createService: metadataClients,
  duration: 15 * second,
  faults: { ...mildFaults, "log.keepBytes": { oneIn: 1, low: 16 * kibibyte, high: 64 * kibibyte } },
  disturbances: { replaceDisks: { first: 3 * second, min: 50 * millisecond, max: 500 * millisecond } },
});
