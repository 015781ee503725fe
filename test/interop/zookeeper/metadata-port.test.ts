import { metadataSuite } from "../../io-conformance/metadata.suite.ts";
import { socketWorld } from "../../io-conformance/metadata-prod-world.ts";
import { requireJava } from "../support/java.ts";
import { ApacheServer } from "./apache-zookeeper.ts";

describe("interop: the metadata port on Apache ZooKeeper", () => {
  const classPath = requireJava("bench/peers/zookeeper");
  metadataSuite(async () => {
    const server = await ApacheServer.start(classPath());
    return socketWorld(server.hosts, () => server.stop());
  });
});
