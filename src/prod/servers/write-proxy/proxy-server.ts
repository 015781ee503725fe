import { Server } from "@grpc/grpc-js";
import type { Logger } from "pino";
import { assert } from "../../../core/base/assert.ts";
import { LogError } from "../../../core/base/errors.ts";
import { runTask, type Task } from "../../../core/base/task.ts";
import { rethrowBug } from "../../../core/io/faults.ts";
import { anyVersion } from "../../../core/io/metadata.ts";
import type { Bookies } from "../../../core/ledger/client/bookies.ts";
import { findBinding } from "../../../core/stream/binding.ts";
import { StreamFault } from "../../../core/stream/fault.ts";
import { NamespaceAges } from "../../../core/stream/namespace-ages.ts";
import { announce, encodeMember, identifyNamespace } from "../../../core/stream/proxy-members.ts";
import { isRejected, type ProxyOutcome } from "../../../core/stream/proxy-protocol.ts";
import { RetentionSweep } from "../../../core/stream/retention-sweep.ts";
import { WriteProxy } from "../../../core/stream/write-proxy.ts";
import { keepaliveMsMax, streamsService } from "../../clients/streams/proxy-messages.ts";
import { StreamCluster } from "../../clients/streams/stream-cluster.ts";
import { joinAddress } from "../../platform/process/address.ts";
import { promisedTask } from "../../platform/process/promised.ts";
import { AccessControl } from "../../platform/tls/access-control.ts";
import { authoriseByRole } from "../../platform/tls/tls-identity.ts";
import { logContained } from "../../platform/wire/contained-log.ts";
import { widenWindows } from "../../runtime/grpc/grpc-acceptor.ts";
import { GrpcListener } from "../../runtime/grpc/grpc-listener.ts";
import { serverOptions } from "../../runtime/grpc/grpc-options.ts";
import { Monitor } from "../../runtime/lifecycle/monitor.ts";
import { logDependency } from "../../runtime/logging/dependency-log.ts";
import { LogRateLimiter } from "../../runtime/logging/logging.ts";
import { trafficOf } from "../../runtime/status/own-report.ts";
import { addReportService } from "../../runtime/status/report-service.ts";
import { logAuthenticationFailures } from "../bookie/refusal-log.ts";
import { logMetadataOutage } from "../metadata/log-outage.ts";
import { refuseWrites, serveWrites, streamsMethods } from "./proxy-calls.ts";
import type { ProxySettings } from "./proxy-config.ts";
import { ProxyMetrics } from "./proxy-metrics.ts";
import { ProxyReadiness } from "./proxy-readiness.ts";

export interface ProxyOptions {
  /** The namespace that it serves: `distributedlog://...`. */
  readonly namespace: string;
  readonly port: number;
  /** The port for health and metrics; 0 disables it. */
  readonly statsPort: number;
  readonly shard: number;
}

/** How long clients have to disconnect when the proxy stops. */
const shutdownMsMax = 1_000;
const announceAgainMs = 1_000;
/** The same write failure is logged at most this often. */
const sameFaultMs = 60_000;
const whyNotPlaintext =
  "this write proxy uses TLS, but the connection is plaintext: pass the option tls to StreamClient, or set QUORUMLOG_CLIENT_CA";

/** A write proxy in this process, with its health and metrics endpoints. */
export class ProxyServer {
  private readonly settings: ProxySettings;
  private readonly proxyOptions: ProxyOptions;
  private readonly logger: Logger;
  private readonly cluster: StreamCluster;
  private readonly metrics: ProxyMetrics;
  readonly monitor: Monitor;
  private readonly accessControl: AccessControl;
  private readonly grpc = new Server({ ...serverOptions, "grpc.keepalive_timeout_ms": keepaliveMsMax });
  private readonly port: GrpcListener;
  private proxy: WriteProxy | undefined;
  private readiness: ProxyReadiness | undefined;
  private ages: NamespaceAges | undefined;
  private sweep: RetentionSweep | undefined;
  private member: string | undefined;
  private namespaceId: string | undefined;
  private readonly rateLimiter = new LogRateLimiter();
  private isStopping = false;
  private watchers: readonly (() => void)[] = [];

  constructor(settings: ProxySettings, proxyOptions: ProxyOptions, logger: Logger) {
    this.settings = settings;
    this.proxyOptions = proxyOptions;
    this.logger = logger;
    this.cluster = new StreamCluster(
      proxyOptions.namespace,
      settings.zkTimeoutMs,
      settings.access,
      logAuthenticationFailures(logger),
    );
    this.cluster.suspected = (bookie) => {
      // Every stream reports a restarting bookie, so rate-limit the warning.
      if (this.rateLimiter.admit(`bookie ${bookie}`, sameFaultMs) === undefined) return;
      this.logger.warn(
        `bookie ${bookie} is failing: streams continue on the other bookies while there are enough`,
      );
    };
    const { host, tls } = settings;
    this.metrics = new ProxyMetrics(() => this.proxy?.streams ?? 0, tls?.material);
    this.monitor = new Monitor({
      name: "the proxy",
      hosts: [host],
      httpHost: host,
      httpPort: proxyOptions.statsPort,
      tls: tls?.material,
      logger,
      metrics: () => this.metrics,
      notReady: () => this.notReady(),
    });
    const clientAuth = tls?.clientAuth === true;
    this.accessControl = new AccessControl({ acceptsPeers: false, clientAuth, authorise: authoriseByRole });
    this.port = new GrpcListener(this.grpc, {
      tls,
      whyNotPlaintext,
      failed: (why, from) => logger.debug({ from }, `a TLS handshake failed: ${why}`),
      isStarved: this.monitor.isStarved,
    });
    widenWindows(this.grpc);
    addReportService(this.grpc, this.report.bind(this), (peer) => {
      const presented = this.port.presentedBy(peer);
      return presented && this.accessControl.refusal(presented, "read");
    });
  }

  private report(): string {
    const { ensembleSize, writeQuorumSize, ackQuorumSize } = this.settings.streams;
    const quorums = { ensembleSize, writeQuorumSize, ackQuorumSize };
    return this.monitor.report("write-proxy", {
      quorums,
      overdueStreams: this.sweep?.overdue,
      clusterId: this.namespaceId,
      unreachable: this.readiness?.unreachable,
      traffic: trafficOf(this.metrics.records),
    });
  }

  private notReady(): readonly string[] {
    if (this.member === undefined || this.readiness === undefined)
      return ["the proxy has not announced itself"];
    return this.readiness.notReady;
  }

  private watchDependencies(links: Bookies): Promise<void> {
    const { clock, metadata, bookies, turns } = this.cluster;
    assert(bookies !== undefined, "the cluster is open");
    const readiness = new ProxyReadiness(
      { clock, metadata, tasks: this.monitor.tasks, ...bookies, links },
      this.settings.streams.ackQuorumSize,
    );
    this.readiness = readiness;
    turns.enter();
    return new Promise((resolve) => readiness.start(resolve));
  }

  /**
   * Waits for the metadata servers and the binding of its namespace for as long as it takes.
   * @param onWaiting receives the reason if that takes long.
   * @throws LogError
   */
  async start(onWaiting: (reason: string) => void = () => undefined): Promise<void> {
    const { settings, proxyOptions, cluster } = this;
    const { wait } = this.monitor;
    const { host, streams: config, limits } = settings;
    for (const warning of settings.warnings) this.logger.warn(warning);
    try {
      this.monitor.follow("login-reload", this.settings.access.login);
      await this.monitor.start(onWaiting);
      await wait.forMetadata(cluster.metadata, cluster.servers);
      await this.waitForBinding();
      const ports = await wait.until("waiting for the metadata servers of the bookies", () => cluster.open());
      const { metadata, turns } = cluster;
      const self = joinAddress(host, proxyOptions.port);
      const contained = logContained(this.logger);
      const report = (error: unknown): void => contained(error, "the write proxy's gRPC service");
      const proxy = new WriteProxy({
        ports: { ...ports, tasks: this.monitor.tasks },
        metadata,
        config,
        limits,
        self,
        report,
        onTakeover: (stream, owner) => this.logTakeover(stream, owner),
      });
      this.proxy = proxy;
      this.grpc.addService(
        streamsService,
        streamsMethods(
          () => this.namespaceId,
          (call) => {
            const presented = this.port.presentedBy(call.getPeer());
            const why = presented && this.accessControl.refusal(presented, "append");
            const options = { turns, report, count: this.count.bind(this) };
            if (why === undefined) serveWrites(call, proxy, options);
            else
              refuseWrites(call, new StreamFault("not-authorised", why), {
                ...options,
                count: () => undefined,
              });
          },
        ),
      );
      await this.port.listen(host, proxyOptions.port);
      await this.watchDependencies(ports.ledgers.bookies);
      await wait.until("waiting for a metadata server to announce the proxy", () => this.announce());
      this.ages = new NamespaceAges({
        ports: { ...ports, tasks: this.monitor.tasks },
        metadata,
        namespace: cluster.namespace,
        self,
      });
      this.sweep = new RetentionSweep({
        proxy,
        ports: { ...ports, tasks: this.monitor.tasks },
        config,
        interval: settings.sweepInterval,
      });
      this.watchers = [
        logMetadataOutage(metadata, cluster.servers, this.logger),
        logDependency(() => this.readiness?.bookieShortage, this.logger),
      ];
      metadata.onSession((state) => {
        if (state !== "expired") return;
        this.logger.warn("the metadata session has expired: other proxies take over the streams");
        this.member = undefined;
        this.announceAgain();
      });
    } catch (error) {
      await this.stop();
      throw error;
    }
  }

  private waitForBinding(): Promise<void> {
    const { metadata, namespace } = this.cluster;
    const why = `no bookkeeper is bound to ${this.proxyOptions.namespace}; bind one with \`quorumlog namespace create\` or \`dlog admin bind\``;
    return this.monitor.wait.until("reading the namespace's binding", async () => {
      if ((await promisedTask(findBinding(metadata, namespace))) === undefined)
        throw new LogError("unavailable", why);
    });
  }

  describe(): string {
    const { shard, namespace, port } = this.proxyOptions;
    return `write proxy ${shard} serves ${namespace} on port ${port}`;
  }

  private logTakeover(stream: string, owner: string): void {
    this.metrics.takeovers += 1;
    if (this.rateLimiter.admit(`takeover ${owner}`, sameFaultMs) !== undefined)
      this.logger.warn(
        `taking over streams from ${owner}, starting with ${stream}: a client cannot reach that proxy`,
      );
  }

  private count(outcome: ProxyOutcome, bytes: number): void {
    this.metrics.count(outcome, bytes);
    if (this.isStopping || !("fault" in outcome) || !isRejected(outcome)) return;
    const { message } = outcome.fault;
    // One cause usually affects many streams.
    const more = this.rateLimiter.admit(message.replace(/^stream .*?: /, ""), sameFaultMs);
    if (more !== undefined) this.logger.warn(more === 0 ? {} : { more }, `cannot accept records: ${message}`);
  }

  private announce(): Promise<void> {
    const { proxyOptions, cluster, settings } = this;
    const { host } = settings;
    const service = { host, port: proxyOptions.port };
    const stats = { host, port: proxyOptions.statsPort };
    const member = encodeMember({ service, stats, shard: proxyOptions.shard });
    cluster.turns.enter();
    return new Promise((resolve, reject) => {
      runTask(this.register(member), (error, path) => {
        rethrowBug(error);
        this.monitor.tasks.record("registration", error);
        this.member = path;
        if (error === undefined) resolve();
        else
          reject(
            new LogError("unavailable", `cannot announce the proxy: ${error.message}`, { cause: error }),
          );
      });
    });
  }

  private *register(member: Uint8Array): Task<string> {
    const { metadata, namespace } = this.cluster;
    this.namespaceId = yield* identifyNamespace(metadata, namespace);
    return yield* announce(metadata, namespace, member);
  }

  private announceAgain(): void {
    if (this.isStopping || this.member !== undefined) return;
    this.announce().then(
      () => this.logger.info("announced again"),
      () => setTimeout(() => this.announceAgain(), announceAgainMs).unref(),
    );
  }

  /** Redirects clients, finishes pending writes, completes its segments, and shuts down. */
  async stop(): Promise<void> {
    this.isStopping = true;
    for (const unwatch of this.watchers) unwatch();
    this.readiness?.stop();
    this.ages?.stop();
    this.sweep?.stop();
    let isHandedOver = false;
    await this.monitor.drain(this.cluster.clock, {
      handOver: async (done) => {
        await this.handOver();
        isHandedOver = true;
        done();
      },
    });
    if (!isHandedOver)
      this.logger.warn(
        "stopping without completing every segment, because there are too many, or bookies or metadata servers did not respond in time; the next writer of each stream recovers it",
      );
    this.port.close();
    await new Promise<void>((done) => {
      const timer = setTimeout(() => {
        this.grpc.forceShutdown();
        done();
      }, shutdownMsMax);
      this.grpc.tryShutdown(() => {
        clearTimeout(timer);
        done();
      });
    });
    this.monitor.close();
    await this.cluster.close();
  }

  crash(): Promise<void> {
    this.isStopping = true;
    for (const unwatch of this.watchers) unwatch();
    this.monitor.close();
    this.port.disconnectAll();
    this.port.close();
    this.grpc.forceShutdown();
    return this.cluster.crash();
  }

  private async handOver(): Promise<void> {
    const { metadata, turns } = this.cluster;
    const { member, proxy } = this;
    turns.enter();
    if (member !== undefined)
      await new Promise<void>((done) => metadata.remove(member, anyVersion, () => done()));
    if (proxy !== undefined) await new Promise<void>((done) => proxy.close(done));
  }
}
