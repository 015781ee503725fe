import * as path from "node:path";
import { projectRoot } from "../../support/sources.ts";

export const fixtureFile = path.join(projectRoot, "test/golden/released-54a7d8e/directories.json.gz");

/** Fixed, because the data contains them: in the bookie's id, the namespace's binding and the groups' members. */
export const ports = {
  metadata: 11_810,
  bookie: 11_811,
  proxy: 11_812,
  broker: 11_813,
  brokerPeer: 11_814,
  nameServer: 11_815,
  program: 11_816,
  programHttp: 11_817,
};
