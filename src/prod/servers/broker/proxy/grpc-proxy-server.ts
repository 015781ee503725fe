import type { Logger } from "pino";
import { LogError } from "../../../../core/base/errors.ts";
import { leadersIn, noLeaderAt } from "../../../../core/broker/client/topic-route.ts";
import { requests, responseCodes } from "../../../../core/broker/protocol/codes.ts";
import { RemotingClient } from "../../../clients/queues/remoting-client.ts";
import { SystemClock } from "../../../platform/ports/clock.ts";
import { joinAddress } from "../../../platform/process/address.ts";
import { Turns } from "../../../platform/process/turn.ts";
import { version } from "../../../platform/process/version.ts";
import { logContained } from "../../../platform/wire/contained-log.ts";
import { DependencyProbes } from "../../../runtime/lifecycle/dependency-probes.ts";
import { Monitor } from "../../../runtime/lifecycle/monitor.ts";
import { logDependency } from "../../../runtime/logging/dependency-log.ts";
import { ProcessMetrics } from "../../../runtime/metrics/process-metrics.ts";
import { proxyFields } from "../../../runtime/status/report.ts";
import { WatchedAcl } from "../access/watched-acl.ts";
import type { GrpcProxySettings } from "../port-config.ts";
import { GrpcProxy } from "./grpc-proxy.ts";

const probeIntervalMs = 1_000;
const withdrawMsMax = 500;

/** A gRPC proxy in this process, with its health and metrics endpoints. */
export class GrpcProxyServer {
  private readonly settings: GrpcProxySettings;
  private readonly logger: Logger;
  readonly monitor: Monitor;
  private readonly proxy: GrpcProxy;
  private readonly acl: WatchedAcl | undefined;
  private readonly client: RemotingClient;
  /** Why the proxy cannot route requests, as of the last probe. */
  private problem: string | undefined = "the proxy is starting";
  /** The broker leaders that each name server listed last. */
  private readonly leaders = new Map<string, readonly string[]>();
  private readonly leaderProbes = new DependencyProbes(
    (address, done) => void this.responds(address).then(done),
  );
  private timer: NodeJS.Timeout | undefined;
  private unwatch = (): void => undefined;
  private isListening = false;
  private isStopped = false;

  constructor(settings: GrpcProxySettings, logger: Logger) {
    const { httpHost, httpPort, nameServers, tls } = settings;
    this.settings = settings;
    this.logger = logger;
    this.monitor = new Monitor({
      name: "the proxy",
      hosts: [settings.host],
      httpHost,
      httpPort,
      tls: tls?.material,
      logger,
      metrics: () => this.metrics(),
      notReady: () => (this.problem === undefined ? [] : [this.problem]),
    });
    this.acl = settings.acl && new WatchedAcl(settings.acl, logger);
    this.proxy = new GrpcProxy(
      nameServers,
      tls,
      logContained(logger),
      this.monitor.isStarved,
      this.acl?.control,
      this.monitor.tasks,
      settings.bodyBytesMax,
    );
    this.proxy.serveReport(() =>
      this.monitor.report("broker-proxy", { nameServers, unreachable: this.leaderProbes.unreachable }),
    );
    this.client = new RemotingClient(tls);
  }

  /** Does not wait for a name server. @throws LogError unavailable if a port is in use. */
  async start(): Promise<void> {
    try {
      await this.monitor.start();
      await this.proxy.start(this.settings.host, this.settings.port);
    } catch (error) {
      await this.stop();
      throw error;
    }
    this.isListening = true;
    this.acl?.start(this.monitor);
    void this.probe();
    this.unwatch = logDependency(() => this.problem, this.logger);
  }

  describe(): string {
    return `serving RocketMQ's gRPC clients on port ${this.settings.port}`;
  }

  async stop(): Promise<void> {
    this.stopProbing();
    await this.monitor.drain(new SystemClock(new Turns()), {
      handOver: (done) =>
        this.isListening ? void Promise.all([this.withdraw(), this.proxy.handOver()]).then(done) : done(),
      stopAccepting: () => this.proxy.stopAccepting(),
      isBusy: () => this.proxy.isBusy,
    });
    await this.crash();
  }

  /** Closes every connection, without a hand-over. */
  async crash(): Promise<void> {
    this.stopProbing();
    await Promise.all([this.proxy.stop(), this.client.close()]);
    this.monitor.close();
  }

  private stopProbing(): void {
    this.isStopped = true;
    clearTimeout(this.timer);
    this.unwatch();
  }

  private async probe(): Promise<void> {
    this.problem = await this.routingProblem();
    if (this.isStopped) return;
    const leaders = [...new Set([...this.leaders.values()].flat())];
    this.leaderProbes.check(leaders);
    if (leaders.length > 0 && this.leaderProbes.unreachable.length === leaders.length)
      this.problem ??= `no broker leader responds at ${leaders.join(" or ")}`;
    this.timer = setTimeout(() => void this.probe(), probeIntervalMs);
  }

  /** A broker refuses a name server's request before it asks for an account, which the proxy does not have. */
  private async responds(broker: string): Promise<boolean> {
    try {
      await this.client.send(broker, requests.getClusterInfo);
      return true;
    } catch (error) {
      if (!(error instanceof LogError)) throw error;
      return false;
    }
  }

  /** As for routes, one name server that knows a leader is enough. Each learns of this proxy from the request. */
  private routingProblem(): Promise<string | undefined> {
    const { nameServers } = this.settings;
    let refusal: string | undefined;
    const fields = { [proxyFields.announce]: this.address, [proxyFields.instance]: this.monitor.instance };
    return new Promise((resolve, reject) => {
      const ask = async (address: string): Promise<void> => {
        try {
          const { code, body, remark } = await this.client.send(address, requests.getClusterInfo, fields);
          const leaders = leadersIn(body);
          this.leaders.set(address, leaders);
          if (code !== responseCodes.success)
            refusal = `the name server ${address} refuses requests: ${remark ?? `code ${code}`}`;
          else if (leaders.length > 0) resolve(undefined);
          else refusal = noLeaderAt(address);
        } catch (error) {
          if (!(error instanceof LogError)) throw error;
          this.leaders.delete(address);
        }
      };
      const failed = (): void => resolve(refusal ?? `no name server responds at ${nameServers.join(" or ")}`);
      Promise.all(nameServers.map(ask)).then(failed, reject);
    });
  }

  private get address(): string {
    return joinAddress(this.settings.host, this.settings.port);
  }

  /** Otherwise `quorumlog status` would report this proxy as down. */
  private async withdraw(): Promise<void> {
    const fields = { [proxyFields.withdraw]: this.address };
    await Promise.allSettled(
      this.settings.nameServers.map((address) =>
        this.client.send(address, requests.getClusterInfo, fields, undefined, withdrawMsMax),
      ),
    );
  }

  private metrics(): ProcessMetrics {
    const metrics = new ProcessMetrics({ version, tls: this.settings.tls?.material });
    const { registry } = metrics;
    const { calls } = this.proxy;
    registry.value("quorumlog_grpc_proxy_connections", () => this.proxy.connections);
    registry.collect("quorumlog_grpc_proxy_calls_total", (add) => {
      for (const [method, count] of calls.received.entries()) add(count, { method });
    });
    registry.collect("quorumlog_grpc_proxy_errors_total", (add) => {
      for (const [code, count] of calls.errors.entries()) add(count, { code });
    });
    this.acl?.defineMetrics(registry);
    return metrics;
  }
}
