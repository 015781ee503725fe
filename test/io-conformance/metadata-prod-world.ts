import type { Metadata } from "#core/io/metadata";
import { ZookeeperMetadata } from "#prod/clients/metadata/zookeeper-metadata";
import { SystemClock } from "#prod/platform/ports/clock";
import { Turns } from "#prod/platform/process/turn";
import type { MetadataWorld } from "./metadata-world.ts";

const sessionTimeoutMs = 4_000;

/** Clients of the library over real sockets. */
export function socketWorld(hosts: string, end: () => Promise<void>): MetadataWorld {
  const clients = new Set<ZookeeperMetadata>();
  const settle = async (until: () => boolean, within = 20_000_000): Promise<void> => {
    const deadline = performance.now() + within / 1_000;
    while (!until()) {
      if (performance.now() > deadline) throw new Error("it did not settle");
      await new Promise((resolve) => setTimeout(resolve, 2));
    }
  };
  return {
    open: async () => {
      const turns = new Turns();
      const client = new ZookeeperMetadata(
        { servers: hosts, sessionTimeoutMs },
        new SystemClock(turns),
        turns,
      );
      clients.add(client);
      let connected = false;
      client.onSession((state) => {
        connected = state === "connected";
      });
      await settle(() => connected);
      return client;
    },
    vanish: (client: Metadata) => (client as ZookeeperMetadata).simulateCrash(),
    expiry: 4 * sessionTimeoutMs * 1_000,
    settle,
    dispose: async () => {
      for (const client of clients) client.close(() => undefined);
      await end();
    },
  };
}
