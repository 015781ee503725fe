import type { Logger } from "pino";
import { unreachable } from "../../../core/base/assert.ts";
import type { Application } from "../../../core/commitlog/application.ts";
import type { Node } from "../../../core/node/node.ts";
import type { StoreLimits } from "../../../core/storage/options.ts";
import type { Authorise } from "../../platform/tls/tls-identity.ts";
import type { Environment } from "../../runtime/config/environment.ts";
import type { Monitor } from "../../runtime/lifecycle/monitor.ts";
import { type LocalServer, writeConfig } from "./local-server.ts";

/** One run of a server in this process. */
export interface EmbeddedServer {
  start(): Promise<void>;
  stop(): Promise<void>;
  /** Works in any state, and closes whatever is still open. */
  crash(): Promise<void>;
  /** Set for a bookie whose disk has failed. */
  readonly failure?: string | undefined;
}

export interface Embedded {
  readonly server: EmbeddedServer;
  readonly monitor: Monitor;
  /** Set for a member of a Raft group. */
  readonly node?: Node;
  /** Those about its configuration that the server does not log itself. */
  readonly warnings?: readonly string[];
}

export interface Embedding {
  /** Where the configuration file is written. */
  readonly directory: string;
  readonly logger: Logger;
  /** By default no variables are read. */
  readonly environment?: Environment;
  /** For a log node, instead of its key `program`. */
  readonly application?: (() => Application) | undefined;
  readonly authorise?: Authorise | undefined;
  readonly storeLimits?: StoreLimits;
  /** Whether the process serves the server's metrics. */
  readonly sharesMetrics?: boolean;
}

/** Creates a server from its configuration file, as `quorumlog serve` does. @throws LogError */
export async function embed(plan: LocalServer, embedding: Embedding): Promise<Embedded> {
  const { directory, logger, environment = {}, storeLimits, authorise, sharesMetrics = false } = embedding;
  const file = writeConfig(directory, plan);
  const machine = { environment, home: directory, temporary: directory };
  const limits = storeLimits && { storeLimits };
  // Loading a server's code takes longer than starting it, so only the chosen ones are loaded.
  switch (plan.role) {
    case "log": {
      const { loadConfig } = await import("../log/config.ts");
      const { loadProgram } = await import("../log/load-program.ts");
      const { QuorumServer, raftNodeOf } = await import("../log/server.ts");
      const config = loadConfig({ file });
      const node = { ...config.node, limits: { ...config.node.limits, ...storeLimits } };
      const program = config.program === undefined ? undefined : await loadProgram(config.program);
      const application = embedding.application ?? (program && (() => program));
      const server = new QuorumServer({ ...config, node, sharesMetrics }, logger, {
        ...(application && { application }),
        ...(authorise && { authorise }),
      });
      return { server, monitor: raftNodeOf(server).monitor, node: server.node };
    }
    case "metadata": {
      const { loadZookeeperConfig } = await import("../metadata/zookeeper-config.ts");
      const { MetadataNode } = await import("../metadata/metadata-node.ts");
      const config = loadZookeeperConfig(file, environment);
      const server = new MetadataNode({ ...config, ...limits, sharesMetrics }, logger);
      return { server, monitor: server.raft.monitor, node: server.raft.node, warnings: config.warnings };
    }
    case "bookie": {
      const { loadBookieSettings } = await import("../bookie/bookie-config.ts");
      const { BookieServer } = await import("../bookie/bookie-server.ts");
      const server = new BookieServer({ ...loadBookieSettings(file, false, machine), ...limits }, logger);
      return { server, monitor: server.monitor };
    }
    case "write-proxy": {
      const { loadProxySettings } = await import("../write-proxy/proxy-config.ts");
      const { ProxyServer } = await import("../write-proxy/proxy-server.ts");
      const server = new ProxyServer(loadProxySettings(file, environment), plan.options, logger);
      return { server, monitor: server.monitor };
    }
    case "name-server": {
      const { loadNameServerSettings } = await import("../broker/port-config.ts");
      const { NameServerProcess } = await import("../broker/name-server.ts");
      const settings = loadNameServerSettings(file, environment);
      const server = new NameServerProcess(settings, logger);
      return { server, monitor: server.monitor, warnings: settings.warnings };
    }
    case "broker": {
      const { loadBrokerSettings } = await import("../broker/broker-config.ts");
      const { BrokerServer } = await import("../broker/broker-server.ts");
      const settings = loadBrokerSettings(file, machine);
      const server = await BrokerServer.open({ ...settings, ...limits, sharesMetrics }, logger);
      return { server, monitor: server.raft.monitor, node: server.raft.node, warnings: settings.warnings };
    }
    case "broker-proxy": {
      const { loadGrpcProxySettings } = await import("../broker/port-config.ts");
      const { GrpcProxyServer } = await import("../broker/proxy/grpc-proxy-server.ts");
      const settings = loadGrpcProxySettings(file, environment);
      const server = new GrpcProxyServer(settings, logger);
      return { server, monitor: server.monitor, warnings: settings.warnings };
    }
    default:
      return unreachable(plan);
  }
}
