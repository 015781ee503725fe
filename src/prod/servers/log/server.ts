import type { Logger } from "pino";
import { LogError } from "../../../core/base/errors.ts";
import type { Application } from "../../../core/commitlog/application.ts";
import type { Trace } from "../../../core/io/trace.ts";
import { JobStore } from "../../../core/jobs/job-store.ts";
import type { PeerAddress } from "../../../core/node/config.ts";
import type { Node } from "../../../core/node/node.ts";
import type { CommandOf, OutcomeOf } from "../../../core/program/codec.ts";
import type { CallOptions, ReadOptions } from "../../clients/common/client-options.ts";
import { nodesAt } from "../../clients/common/tls-options.ts";
import { splitAddress } from "../../platform/process/address.ts";
import { Turns } from "../../platform/process/turn.ts";
import { version } from "../../platform/process/version.ts";
import { AccessControl } from "../../platform/tls/access-control.ts";
import { contextOf } from "../../platform/tls/tls-context.ts";
import { type Authorise, authoriseByRole } from "../../platform/tls/tls-identity.ts";
import { clientsMax } from "../../platform/wire/port-guard.ts";
import { LogService } from "../../runtime/grpc/log-service.ts";
import type { NetworkOptions } from "../../runtime/lifecycle/network.ts";
import { nodesOf } from "../../runtime/lifecycle/peer-reachability.ts";
import { RaftNode } from "../../runtime/lifecycle/raft-node.ts";
import type { Metrics } from "../../runtime/metrics/metrics.ts";
import { trafficOf } from "../../runtime/status/own-report.ts";
import type { ServerConfig } from "./config.ts";
import { addJobMetrics } from "./job-metrics.ts";
import { checkServerOptions } from "./option-names.ts";
import { type OwnClient, ProgramCalls, withProgram } from "./program-calls.ts";

/** The options of the `QuorumServer` constructor. */
export interface QuorumServerOptions<P extends Application = Application> {
  /** Creates the program that runs on this node's log. See docs/develop/programs.md. */
  readonly application?: () => P;
  /** Receives trace events, in addition to the log and the metrics. */
  readonly listener?: Trace;
  /** Called before each progress line of a slow startup, once the node has locked its directory. */
  readonly slow?: () => void;
  /** Authorises clients when TLS is enabled. By default the roles in their certificates decide. */
  readonly authorise?: Authorise;
  /** With false, only this process can reach the node. It must run a program, and be the group's only member. */
  readonly hasPort?: boolean;
}

/** For clients that share the process of a node with a program. */
export let ownClientOf: (server: QuorumServer<Application>) => OwnClient;

/** For a process that reports the health of several servers. */
export let raftNodeOf: (server: QuorumServer<Application>) => RaftNode;

/** A node in this process, with its disk, network, metrics and HTTP endpoints. */
export class QuorumServer<P extends Application = Application> {
  readonly config: ServerConfig;
  readonly node: Node;
  readonly metrics: Metrics;
  readonly logger: Logger;
  private readonly raft: RaftNode;
  private readonly program: ProgramCalls<P> | undefined;
  private readonly slow: (() => void) | undefined;
  private readonly hasPort: boolean;
  private hasStarted = false;
  private stopping = false;

  static {
    ownClientOf = (server) => server.calls.ownClient;
    raftNodeOf = (server) => server.raft;
  }

  constructor(requested: ServerConfig, logger: Logger, options: QuorumServerOptions<P> = {}) {
    checkServerOptions(options);
    if (options.authorise !== undefined && requested.tls === undefined)
      logger.warn("the option authorise has no effect without TLS: set tlsCert, tlsKey and tlsCa");
    const { listener, authorise = authoriseByRole } = options;
    this.slow = options.slow;
    const application = options.application?.();
    if (requested.program !== undefined && application === undefined)
      throw new LogError(
        "bad-configuration",
        `program is ${requested.program}, but only the commands load it: pass an \`application\` to QuorumServer`,
      );
    this.hasPort = options.hasPort ?? true;
    if (!this.hasPort && application === undefined)
      throw new LogError(
        "bad-configuration",
        "a node without a port needs a program: pass an `application` to QuorumServer",
      );
    const { limits } = requested.node;
    const connectionsMax = Math.min(limits.connectionsMax, clientsMax());
    const node = { ...withProgram(requested.node, application), limits: { ...limits, connectionsMax } };
    const config = { ...requested, node };
    this.config = config;
    this.logger = logger;
    const jobs = application instanceof JobStore ? application : undefined;
    const turns = new Turns();
    const logService = new LogService(
      () => this.node,
      turns,
      () => this.raft.monitor.notReady().length === 0,
    );
    const origin = config.settings.find(({ key }) => key === "storePathRootDir")?.origin ?? "default";
    this.raft = new RaftNode({
      name: "the node",
      self: node.self,
      role: "log",
      facts: () => {
        const [status] = this.raft.statuses();
        const commits = status && this.metrics.countsOf(status.group).commits.seconds;
        return { traffic: trafficOf((status?.commitIndex ?? -1) + 1, commits), jobs: jobs?.summary() };
      },
      directory: config.dataDirectory,
      directorySetting: { value: config.dataDirectory, origin },
      hosts: [splitAddress(node.listen).host],
      httpHost: config.httpHost,
      httpPort: config.httpPort,
      sharesMetrics: config.sharesMetrics,
      tls: config.tls?.material,
      security: (peers) => peersAndClients(config.tls, authorise, peers),
      connectionsMax,
      turns,
      logService,
      logger,
      listener,
    });
    const { clock, tcp, contained, metrics } = this.raft;
    logService.contained = contained;
    this.metrics = metrics;
    if (jobs !== undefined) addJobMetrics(metrics.registry, jobs);
    this.program =
      application &&
      new ProgramCalls({ application, config: node, clock, turns, tcp: this.hasPort ? tcp : undefined });
    this.node = this.raft.create(node, this.program?.network);
  }

  /**
   * Can be called only once. To restart a node, create a new server.
   * @throws LogError if the directory or a port is in use, the directory belongs to another node, or the disk
   * fails.
   */
  async start(): Promise<void> {
    const { config } = this;
    if (this.hasStarted || this.stopping) {
      const { self } = config.node;
      const state = `node ${self} was already ${this.stopping ? "stopped" : "started"}`;
      throw new Error(`${state}, and a QuorumServer starts only once: create a new one to restart the node`);
    }
    this.hasStarted = true;
    for (const warning of config.warnings) this.logger.warn(warning);
    await this.raft.start(this.slow);
    if (!this.hasPort) await this.requireAlone();
    const http = config.httpPort === 0 ? undefined : this.raft.monitor.origin;
    const tls = config.tls !== undefined;
    this.logger.info(
      { listen: config.node.listen, tls, http, data: config.dataDirectory, version },
      "started",
    );
  }

  private async requireAlone(): Promise<void> {
    const members = nodesOf(this.node);
    if (members.length <= 1) return;
    await this.stop();
    const peers = members.map(({ node, address }) => `${node}-${address}`).join(";");
    throw new LogError(
      "bad-configuration",
      `${this.config.dataDirectory} belongs to a group of several nodes, so its node needs a port: set dLegerPeers to ${peers}`,
    );
  }

  /**
   * Proposes a command to the group, through whichever node is leader. A command that is retried after an
   * election is still applied only once.
   * @returns the program's outcome, once the command is committed and applied.
   * @throws what the program's `decode` throws, such as a Refusal; LogError `outcome-unknown` if the command
   * may have been applied, or may still be.
   */
  propose(command: CommandOf<P>, options?: CallOptions): Promise<OutcomeOf<P>> {
    return this.calls.propose(command, options);
  }

  /**
   * Queries this node's state, once it has applied everything that was committed before the call.
   * @param read must not modify the state, and must return its result synchronously.
   * @param options `linearizable: false` reads the local state immediately, which may be slightly stale.
   */
  query<T>(read: (program: P) => T, options?: ReadOptions): Promise<T> {
    return this.calls.query(read, options);
  }

  private get calls(): ProgramCalls<P> {
    if (this.program !== undefined) return this.program;
    throw new LogError(
      "bad-configuration",
      "this server has no program: pass an `application` to QuorumServer",
    );
  }

  /** Transfers leadership, and closes the log and the ports. */
  async stop(): Promise<void> {
    this.stopping = true;
    await this.raft.stop(() => this.program?.close());
    this.logger.info("stopped");
  }

  /**
   * For tests: stops as if the process were killed. It transfers no leadership, and completes no request and no
   * write. Resolves once the directory and the ports are free.
   */
  async crash(): Promise<void> {
    this.stopping = true;
    await Promise.all([this.raft.crash(), this.program?.close()]);
  }

  /**
   * Abandons a startup because the process is about to exit. This is safe: nothing has been acknowledged yet.
   */
  abandon(): Promise<void> {
    return this.raft.abandon();
  }
}

/** TLS options for a port that serves both peers and clients. */
function peersAndClients(
  tls: ServerConfig["tls"],
  authorise: Authorise,
  peers: () => readonly PeerAddress[],
): Pick<NetworkOptions, "dial" | "listen"> {
  if (tls === undefined) return {};
  const accessControl = new AccessControl({ acceptsPeers: true, clientAuth: tls.clientAuth, authorise });
  return {
    dial: { context: contextOf(tls.material), nodeAt: nodesAt(peers) },
    listen: { material: tls.material, accessControl },
  };
}
