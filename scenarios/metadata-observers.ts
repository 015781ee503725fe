import type { Scenario } from "#sim/engine/scenario";
import { metadata } from "./metadata.ts";

/** Observers serve clients like any other server, but must not vote. Even numbers of voters are allowed too. */
export const metadataObservers: Scenario = {
  ...metadata,
  name: "metadata-observers",
  summary: "ensembles of any size, with observers that serve clients",
  roles: { server: [1, 2, 3, 4], observer: [1, 2] },
  rolesMin: { server: 1, observer: 1 },
};
