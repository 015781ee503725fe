import type { Logger } from "pino";
import { unreachable } from "../../core/base/assert.ts";
import { kibibyte, mebibyte } from "../../core/base/units.ts";
import type { Application } from "../../core/commitlog/application.ts";
import type { Node } from "../../core/node/node.ts";
import { defaultStoreLimits } from "../../core/storage/options.ts";
import { type LocalServer, writeConfig } from "../servers/one-machine/local-server.ts";

/** One run of a server in this process. */
export interface EmbeddedServer {
  start(): Promise<void>;
  stop(): Promise<void>;
  /** Works in any state, and closes whatever is still open. */
  crash(): Promise<void>;
}

export interface Embedded {
  readonly server: EmbeddedServer;
  /** Set for a member of a Raft group. */
  readonly node?: Node;
}

export interface Embedding {
  readonly directory: string;
  readonly logger: Logger;
  readonly application: (() => Application) | undefined;
}

/** A larger entry gets a segment of its own, so the servers accept the same entries as in production. */
const storeLimits = { ...defaultStoreLimits, segmentBytes: mebibyte, reserveBytes: 256 * kibibyte };

/** Creates a server from its configuration file, as `quorumlog serve` does, but ignores environment variables. */
export async function embed(
  plan: LocalServer,
  { directory, logger, application }: Embedding,
): Promise<Embedded> {
  const file = writeConfig(directory, plan);
  const machine = { environment: {}, home: directory, temporary: directory };
  // Loading a server's code takes longer than starting it, so only the chosen ones are loaded.
  switch (plan.role) {
    case "log": {
      const { loadConfig } = await import("../servers/log/config.ts");
      const { QuorumServer } = await import("../servers/log/server.ts");
      const config = loadConfig({ file });
      const node = { ...config.node, limits: { ...config.node.limits, ...storeLimits } };
      const server = new QuorumServer({ ...config, node }, logger, application && { application });
      return { server, node: server.node };
    }
    case "metadata": {
      const { loadZookeeperConfig } = await import("../servers/metadata/zookeeper-config.ts");
      const { MetadataNode } = await import("../servers/metadata/metadata-node.ts");
      const server = new MetadataNode({ ...loadZookeeperConfig(file, {}), storeLimits }, logger);
      return { server, node: server.raft.node };
    }
    case "bookie": {
      const { loadBookieSettings } = await import("../servers/bookie/bookie-config.ts");
      const { BookieServer } = await import("../servers/bookie/bookie-server.ts");
      return {
        server: new BookieServer({ ...loadBookieSettings(file, false, machine), storeLimits }, logger),
      };
    }
    case "write-proxy": {
      const { loadProxySettings } = await import("../servers/write-proxy/proxy-config.ts");
      const { ProxyServer } = await import("../servers/write-proxy/proxy-server.ts");
      return { server: new ProxyServer(loadProxySettings(file, {}), plan.options, logger) };
    }
    case "name-server": {
      const { loadNameServerSettings } = await import("../servers/broker/port-config.ts");
      const { NameServerProcess } = await import("../servers/broker/name-server.ts");
      return { server: new NameServerProcess(loadNameServerSettings(file, {}), logger) };
    }
    case "broker": {
      const { loadBrokerSettings } = await import("../servers/broker/broker-config.ts");
      const { BrokerServer } = await import("../servers/broker/broker-server.ts");
      const server = await BrokerServer.open({ ...loadBrokerSettings(file, machine), storeLimits }, logger);
      return { server, node: server.raft.node };
    }
    case "broker-proxy": {
      const { loadGrpcProxySettings } = await import("../servers/broker/port-config.ts");
      const { GrpcProxyServer } = await import("../servers/broker/proxy/grpc-proxy-server.ts");
      return { server: new GrpcProxyServer(loadGrpcProxySettings(file, {}), logger) };
    }
    default:
      return unreachable(plan);
  }
}
