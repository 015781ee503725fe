import { Server } from "@grpc/grpc-js";
import type { Logger } from "pino";
import { assert } from "../../core/base/assert.ts";
import { LogError } from "../../core/base/errors.ts";
import { runTask } from "../../core/base/task.ts";
import { anyVersion } from "../../core/io/metadata.ts";
import { StreamFault } from "../../core/stream/fault.ts";
import { announce, encodeMember } from "../../core/stream/proxy-members.ts";
import type { ProxyOutcome } from "../../core/stream/proxy-protocol.ts";
import { isRejected } from "../../core/stream/proxy-protocol.ts";
import { WriteProxy } from "../../core/stream/write-proxy.ts";
import { isLoopback, joinAddress } from "../base/address.ts";
import { serverOptions } from "../grpc/grpc-options.ts";
import { logMetadataOutage } from "../metadata/log-outage.ts";
import { HttpServer } from "../service/http.ts";
import { LogRateLimiter } from "../service/logging.ts";
import { logContained } from "../wire/contained-log.ts";
import type { WriteCall } from "./proxy-calls.ts";
import { refuseWrites, serveWrites } from "./proxy-calls.ts";
import type { ProxySettings } from "./proxy-config.ts";
import { streamsService } from "./proxy-messages.ts";
import { ProxyMetrics } from "./proxy-metrics.ts";
import { ProxyPort } from "./proxy-port.ts";
import { ProxyReadiness } from "./proxy-readiness.ts";
import { StreamCluster } from "./stream-cluster.ts";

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

/** A write proxy in this process, with its health and metrics endpoints. */
export class ProxyServer {
  private readonly settings: ProxySettings;
  private readonly proxyOptions: ProxyOptions;
  private readonly logger: Logger;
  private readonly cluster: StreamCluster;
  private readonly metrics: ProxyMetrics;
  private readonly http: HttpServer;
  private readonly grpc = new Server(serverOptions);
  private readonly port: ProxyPort;
  private proxy: WriteProxy | undefined;
  private readiness: ProxyReadiness | undefined;
  private member: string | undefined;
  private readonly rateLimiter = new LogRateLimiter();
  private isStopping = false;
  private unwatch = (): void => undefined;

  constructor(settings: ProxySettings, proxyOptions: ProxyOptions, logger: Logger) {
    this.settings = settings;
    this.proxyOptions = proxyOptions;
    this.logger = logger;
    this.cluster = new StreamCluster(proxyOptions.namespace, settings.zkTimeoutMs);
    this.cluster.suspected = (bookie) => {
      // Every stream reports a restarting bookie, so rate-limit the warning.
      if (this.rateLimiter.admit(`bookie ${bookie}`, sameFaultMs) === undefined) return;
      this.logger.warn(
        `bookie ${bookie} is failing: streams continue on the other bookies while there are enough`,
      );
    };
    this.metrics = new ProxyMetrics(() => this.proxy?.streams ?? 0);
    const pages = {
      notReady: () => this.notReady(),
      metrics: () => this.metrics.text(),
    };
    const { host, tls } = settings;
    this.http = new HttpServer(pages, isLoopback(host) ? undefined : tls?.material);
    this.port = new ProxyPort(this.grpc, tls, (why, from) =>
      logger.debug({ from }, `a TLS handshake failed: ${why}`),
    );
  }

  private notReady(): readonly string[] {
    if (this.isStopping) return ["the proxy is stopping"];
    if (this.member === undefined || this.readiness === undefined)
      return ["the proxy has not announced itself"];
    return this.readiness.notReady;
  }

  private watchDependencies(): Promise<void> {
    const { clock, metadata, bookies, turns } = this.cluster;
    assert(bookies !== undefined, "the cluster is open");
    const readiness = new ProxyReadiness(
      { clock, metadata, ...bookies },
      this.settings.streams.ackQuorumSize,
    );
    this.readiness = readiness;
    turns.enter();
    return new Promise((resolve) => readiness.start(resolve));
  }

  /** @throws LogError */
  async start(): Promise<void> {
    const { settings, proxyOptions, cluster } = this;
    const { host, streams: config } = settings;
    for (const warning of settings.warnings) this.logger.warn(warning);
    try {
      const ports = await cluster.open();
      const { metadata, namespace, turns } = cluster;
      const self = joinAddress(host, proxyOptions.port);
      const contained = logContained(this.logger);
      const report = (error: unknown): void => contained(error, "the write proxy's gRPC service");
      const proxy = new WriteProxy({ ports, metadata, namespace, config, self, report });
      this.proxy = proxy;
      if (proxyOptions.statsPort !== 0) await this.http.listen({ host, port: proxyOptions.statsPort });
      this.grpc.addService(streamsService, {
        Write: (call: WriteCall) => {
          const why = this.port.refusal(call.getPeer());
          const options = { turns, report, count: this.count.bind(this) };
          if (why === undefined) serveWrites(call, proxy, options);
          else
            refuseWrites(call, new StreamFault("not-authorised", why), {
              ...options,
              count: () => undefined,
            });
        },
      });
      await this.port.listen({ host, port: proxyOptions.port });
      await this.watchDependencies();
      await this.announce();
      this.unwatch = logMetadataOutage(metadata, cluster.servers, this.logger);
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

  private count(outcome: ProxyOutcome, bytes: number): void {
    this.metrics.count(outcome, bytes);
    if (this.isStopping || !("fault" in outcome) || !isRejected(outcome)) return;
    const { message } = outcome.fault;
    if (this.rateLimiter.admit(message, sameFaultMs) !== undefined)
      this.logger.warn(`cannot accept records: ${message}`);
  }

  private announce(): Promise<void> {
    const { proxyOptions, cluster, settings } = this;
    const { host } = settings;
    const service = { host, port: proxyOptions.port };
    const stats = { host, port: proxyOptions.statsPort };
    const member = encodeMember({ service, stats, shard: proxyOptions.shard });
    cluster.turns.enter();
    return new Promise((resolve, reject) => {
      runTask(announce(cluster.metadata, cluster.namespace, member), (error, path) => {
        this.member = path;
        if (error === undefined) resolve();
        else
          reject(
            new LogError("unavailable", `cannot announce the proxy: ${error.message}`, { cause: error }),
          );
      });
    });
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
    this.unwatch();
    this.readiness?.stop();
    const { metadata, turns } = this.cluster;
    const { member, proxy } = this;
    turns.enter();
    if (member !== undefined)
      await new Promise<void>((done) => metadata.remove(member, anyVersion, () => done()));
    if (proxy !== undefined) await new Promise<void>((done) => proxy.close(done));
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
    this.http.close();
    await this.cluster.close();
  }
}
