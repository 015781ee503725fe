import { testEnsemble } from "../e2e/support/ensemble.ts";
import { metadataSuite } from "./metadata.suite.ts";
import { socketWorld } from "./metadata-prod-world.ts";

describe("metadata through node-zookeeper-client, on our server", function () {
  this.timeout(60_000);
  metadataSuite(async () => {
    const ensemble = await testEnsemble(1);
    await ensemble.startAll();
    return socketWorld(ensemble.hosts, () => ensemble.dispose());
  });
});
