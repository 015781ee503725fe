import { startCluster } from "#prod/testing/start-cluster";
import { metadataSuite } from "./metadata.suite.ts";
import { socketWorld } from "./metadata-prod-world.ts";

describe("metadata through node-zookeeper-client, on our server", function () {
  this.timeout(60_000);
  metadataSuite(async () => {
    const cluster = await startCluster({ services: ["metadata"] });
    return socketWorld(cluster.metadata, () => cluster.close());
  });
});
