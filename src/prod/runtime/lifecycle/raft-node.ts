import { assert } from "../../../core/base/assert.ts";
import type { NodeId } from "../../../core/base/brand.ts";
import type { Drainable } from "../../../core/io/drain.ts";
import { isDialable, type Network } from "../../../core/io/network.ts";
import type { Trace } from "../../../core/io/trace.ts";
import type { NodeConfig, PeerAddress } from "../../../core/node/config.ts";
import { Node } from "../../../core/node/node.ts";
import type { GroupStatus } from "../../../core/node/status.ts";
import { RivalGuard } from "../../../core/restore/rival-guard.ts";
import { SystemClock } from "../../platform/ports/clock.ts";
import type { DirectorySetting } from "../../platform/ports/directory.ts";
import { FileDisk } from "../../platform/ports/disk.ts";
import { HaltableDisk } from "../../platform/ports/haltable-disk.ts";
import { HostRandom } from "../../platform/ports/random.ts";
import { isLoopback, splitAddress } from "../../platform/process/address.ts";
import { promisedTask } from "../../platform/process/promised.ts";
import { Turns } from "../../platform/process/turn.ts";
import { version } from "../../platform/process/version.ts";
import { contextOf } from "../../platform/tls/tls-context.ts";
import { type Contained, logContained } from "../../platform/wire/contained-log.ts";
import { refuseOtherLog, refuseUnfinishedLog } from "../data-directory/put-in-place.ts";
import type { GrpcService } from "../grpc/grpc-port.ts";
import { fanOut, TraceLog } from "../logging/logging.ts";
import { Metrics } from "../metrics/metrics.ts";
import { logMembershipDifferences, membershipDifferences } from "../status/membership-differences.ts";
import { diskReport } from "../status/own-report.ts";
import { raftReport } from "../status/raft-report.ts";
import type { MembershipDifference, NotReadyReason, ServiceFacts } from "../status/report.ts";
import { answerBackup } from "./backup-question.ts";
import { freeSpaceGauge } from "./free-space.ts";
import { Monitor, type MonitorOptions, noDescriptors } from "./monitor.ts";
import { type NetworkOptions, TcpNetwork } from "./network.ts";
import { fallbacksOf, nodesOf, PeerReachability } from "./peer-reachability.ts";
import { groupNotReady, PeerRefusals } from "./raft-readiness.ts";
import { answerRefusals } from "./refusals-question.ts";
import { probePeer } from "./rival-probe.ts";
import { rejectionEvents } from "./server-network.ts";
import { startFault } from "./start-fault.ts";
import { withStartupProgress } from "./startup-progress.ts";
import { threadsIdle } from "./stop-signals.ts";

export interface RaftNodeOptions extends Omit<MonitorOptions, "metrics" | "notReady"> {
  readonly self: NodeId;
  readonly role: "log" | "metadata" | "broker";
  /** What the service on top of the log adds to the report. */
  facts(): ServiceFacts;
  /** The known client ports of a member, for the report. */
  readonly clientAddresses?: (node: string) => readonly string[];
  /** The root of the node's files. */
  readonly directory: string;
  /** The setting that selects the directory, for error messages. */
  readonly directorySetting: DirectorySetting;
  /** The limit on clients of the peer port, for error messages. */
  readonly connectionsMax: number;
  /** The TLS settings of the peer port. */
  security(peers: () => readonly PeerAddress[]): Pick<NetworkOptions, "dial" | "listen">;
  /** Whether the process serves its metrics, although it has no HTTP port. */
  readonly sharesMetrics?: boolean | undefined;
  readonly turns?: Turns;
  readonly logService?: GrpcService;
  /** Receives trace events, in addition to the log and the metrics. */
  readonly listener?: Trace | undefined;
  /** Why the service on top of the log is not ready. */
  notReady?(): readonly string[];
}

/**
 * A Raft node on this machine, with its ports, log output, metrics and readiness. Log nodes, metadata servers
 * and brokers build their state machine on the ports, and then call `create`.
 */
export class RaftNode {
  readonly turns: Turns;
  readonly clock: SystemClock;
  readonly random: HostRandom = new HostRandom();
  readonly tcp: Network;
  readonly contained: Contained;
  readonly metrics: Metrics;
  readonly monitor: Monitor;
  private readonly options: RaftNodeOptions;
  private readonly disk: FileDisk;
  private readonly haltable: HaltableDisk;
  private readonly log: TraceLog;
  private readonly trace: Trace;
  private readonly reachability: PeerReachability;
  private readonly refusals = new PeerRefusals();
  private readonly guards: RivalGuard[] = [];
  private created: Node | undefined;
  private joins = false;
  private unwatch = (): void => undefined;

  constructor(options: RaftNodeOptions) {
    const { self, directory, logger, tls, logService, listener, turns = new Turns() } = options;
    this.options = options;
    this.turns = turns;
    this.clock = new SystemClock(turns);
    this.contained = logContained(logger);
    const peers = (): readonly PeerAddress[] => nodesOf(this.node);
    this.reachability = new PeerReachability(
      () => peers().filter(({ node }) => node !== self),
      logger,
      () =>
        !this.joins &&
        this.statuses().some(({ opening, cluster }) => opening === undefined && cluster === ""),
    );
    this.metrics = new Metrics({
      version,
      groups: () => this.statuses(),
      connections: () => this.node.clientConnections,
      peers: () => this.reachability.peers(),
      directory,
      tls,
    });
    this.monitor = new Monitor({ ...options, metrics: () => this.metrics, notReady: () => this.notReady() });
    this.disk = new FileDisk(directory, turns, this.metrics.disk, (file) =>
      logger.warn({ file }, "no file descriptor is left, and the log is waiting for one: see ulimit -n"),
    );
    this.haltable = new HaltableDisk(this.disk, turns.handles);
    this.disk.answer = async (question) => {
      turns.enter();
      const groups = [...this.node.groups.values()];
      return answerRefusals(question, groups) ?? (await answerBackup(question, groups, this.clock));
    };
    // Metrics need an event for every append, which is wasted work if they are not served.
    const counted = options.httpPort === 0 && options.sharesMetrics !== true ? [] : [this.metrics];
    this.log = new TraceLog(logger);
    this.trace = fanOut([...counted, this.log, this.refusals, ...(listener ? [listener] : [])]);
    const tcp = new TcpNetwork({
      ...options.security(() => [...peers(), ...fallbacksOf(this.node)]),
      ...rejectionEvents(logger, this.metrics.turnedAway, options.connectionsMax),
      ...(logService && { logService }),
      turns,
      report: () => this.report(),
      isStarved: this.monitor.isStarved,
      distrusted: (address, service, why) => {
        // A channel's failure would replace the reason for which the peer's link was refused.
        if (service !== "client" && service !== "peer-channel") this.reportHandshakeFailure(address, why);
      },
    });
    this.tcp = this.reachability.watch(tcp);
  }

  /** @param network `tcp`, or a network that wraps it. */
  create(config: NodeConfig, network: Network = this.tcp): Node {
    const { clock, random, trace, contained } = this;
    this.joins = config.groups.some(({ join }) => join === true);
    // No other machine can be dialling a loopback address, so a local node starts at once.
    const awaitsFormerGroup = isDialable(config.listen) && !isLoopback(splitAddress(config.listen).host);
    const ports = {
      clock,
      disk: this.haltable,
      network,
      random,
      trace,
      contained,
      freeBytes: freeSpaceGauge(this.options.directory, clock),
      tasks: this.monitor.tasks,
    };
    this.created = new Node({ awaitsFormerGroup, ...config }, ports);
    return this.created;
  }

  get node(): Node {
    assert(this.created !== undefined, "the node is created before it is used");
    return this.created;
  }

  statuses(): GroupStatus[] {
    return [...this.node.groups.values()].map((group) => group.status());
  }

  /** The report for `quorumlog status`, as JSON. */
  report(): string {
    const { role, directory, clientAddresses } = this.options;
    const [[status], [config]] = [this.statuses(), this.node.config.groups];
    return this.monitor.report(role, {
      disk: diskReport([directory], this.disk.stalledSeconds),
      compatibleWith: this.node.config.compatibleWith,
      raft: status &&
        config && { ...raftReport(status, config, clientAddresses), differences: this.differences() },
      ...this.options.facts(),
    });
  }

  /**
   * Opens the HTTP port, the log and the peer port.
   * @param slow is called before each progress line, once the node has locked its directory.
   * @throws LogError if the directory or a port cannot be used, the disk fails, or the node would split its group.
   */
  async start(slow?: () => void, onWaiting?: (reason: string) => void): Promise<void> {
    try {
      await this.step((done) => this.haltable.makeDirectory("", done));
      for (const { directory } of this.node.config.groups)
        refuseUnfinishedLog(this.options.directory, directory);
      refuseOtherLog(
        this.options.directory,
        this.node.config.groups.map(({ directory }) => directory),
      );
      await this.monitor.start(onWaiting);
      const started = (): Promise<void> => this.step((done) => this.node.start(done));
      await withStartupProgress(this.node, this.options.logger, started, { slow });
      await this.refuseToSplit();
      this.unwatch = logMembershipDifferences(() => this.differences(), this.options.logger);
    } catch (error) {
      this.monitor.close();
      throw error;
    }
  }

  private async refuseToSplit(): Promise<void> {
    const { tls, logger } = this.options;
    try {
      for (const group of this.node.groups.values()) {
        const guard = new RivalGuard({
          clock: this.clock,
          group,
          probe: ({ address }, done) =>
            void probePeer(address, tls && contextOf(tls)).then((probed) => {
              this.turns.enter();
              done(undefined, probed);
            }),
          report: (obstacle) => logger.error(obstacle),
        });
        this.guards.push(guard);
        this.turns.enter();
        await promisedTask(guard.start());
      }
    } catch (error) {
      await new Promise<void>((resolve) => this.node.stop(resolve));
      throw error;
    }
  }

  /** Runs one step of the startup. @throws LogError */
  step(call: (done: (error?: Error) => void) => void): Promise<void> {
    const { directorySetting } = this.options;
    return new Promise((resolve, reject) => {
      call((error) => (error === undefined ? resolve() : reject(startFault(directorySetting, error))));
    });
  }

  /**
   * Drains the server, and closes the log and the ports.
   * @param stopService stops what runs on top of the log.
   */
  async stop(
    stopService: () => Promise<void> | void,
    steps: Drainable = this.node,
    drainSeconds = 0,
  ): Promise<void> {
    this.log.isStopping = true;
    for (const guard of this.guards) guard.stop();
    await this.monitor.drain(this.clock, steps, drainSeconds);
    this.unwatch();
    await stopService();
    this.disk.stopWaitingForDescriptors();
    await new Promise<void>((resolve) => this.node.stop(resolve));
    this.monitor.close();
  }

  /** Stops as if the process were killed, but leaves the process running. */
  crash(): Promise<void> {
    this.unwatch();
    this.monitor.close();
    return this.turns.handles.halt();
  }

  /** Abandons a startup because the process is about to exit. Nothing has been acknowledged yet. */
  async abandon(): Promise<void> {
    this.disk.abandon();
    await threadsIdle();
  }

  private differences(): readonly MembershipDifference[] {
    return [...this.node.groups.values()].flatMap((group) => {
      const { opening, standing, voters } = group.status();
      // Otherwise the node does not know the members yet.
      if (opening !== undefined || standing !== "member") return [];
      return membershipDifferences(group.groupConfig, { nodes: group.nodes, voters });
    });
  }

  private notReady(): readonly NotReadyReason[] {
    const unreachable = [...this.reachability.peers()].flatMap(({ peer, connected }) =>
      connected ? [] : [peer],
    );
    const reasons = this.statuses().flatMap((status) => groupNotReady(status, unreachable, this.joins));
    for (const { obstacle } of this.guards)
      if (obstacle !== undefined) reasons.push({ code: "rival", text: obstacle });
    if (this.disk.isStarved) reasons.unshift(noDescriptors);
    // Peer refusals only explain why a node is not ready. They do not make a participating node unready.
    if (reasons.length > 0) reasons.push(...this.refusals.reasons());
    return [...reasons, ...(this.options.notReady?.() ?? [])];
  }

  /** Emits the failure as a refusal, so that it appears in the log, the metrics and `/readyz`. */
  private reportHandshakeFailure(address: string, reason: string): void {
    const peer = nodesOf(this.node).find((one) => one.address === address)?.node;
    if (peer === undefined) return;
    for (const { group } of this.node.groups.values())
      this.trace.emit({ kind: "peer", node: this.options.self, group, peer, change: "refused", reason });
  }
}
