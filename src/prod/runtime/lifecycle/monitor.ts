import { randomUUID } from "node:crypto";
import type { Logger } from "pino";
import { LogError } from "../../../core/base/errors.ts";
import { second } from "../../../core/base/units.ts";
import type { Clock } from "../../../core/io/clock.ts";
import { ClockHealth } from "../../../core/io/clock-health.ts";
import { type Drainable, type DrainProgress, drain } from "../../../core/io/drain.ts";
import { TaskHealth } from "../../../core/io/task-health.ts";
import { isLoopback, originOf } from "../../platform/process/address.ts";
import { sourceOf } from "../../platform/process/watched-files.ts";
import { type TlsMaterial, type Validity, validityOf, whyNotValid } from "../../platform/tls/tls-files.ts";
import { checkOwnHost } from "../../platform/wire/own-host.ts";
import { logDependency } from "../logging/dependency-log.ts";
import { logClocks, logTasks } from "../logging/task-log.ts";
import type { ProcessMetrics } from "../metrics/process-metrics.ts";
import { ownReport } from "../status/own-report.ts";
import type { NotReadyCode, NotReadyReason, ServiceFacts } from "../status/report.ts";
import { DescriptorReserve } from "./descriptor-reserve.ts";
import { HttpServer, type Pages } from "./http.ts";
import { OverloadWatch } from "./overload-watch.ts";
import { StartupWait } from "./startup-wait.ts";

export const noDescriptors = {
  code: "no-descriptors",
  text: "the process has no file descriptor left (ulimit -n)",
} as const;

export interface MonitorOptions {
  /** For messages, such as `the bookie`. */
  readonly name: string;
  /** The hosts on which the server will listen. Startup waits until they are addresses of this machine. */
  readonly hosts?: readonly string[];
  readonly httpHost: string;
  /** 0 disables the HTTP port. */
  readonly httpPort: number;
  /** The HTTP port uses it unless it is on loopback. */
  readonly tls: TlsMaterial | undefined;
  readonly logger: Logger;
  /** Called only if the metrics are served. */
  metrics(): ProcessMetrics | Promise<ProcessMetrics>;
  /** Why the service is not ready; empty when it is. */
  notReady(): readonly NotReadyReason[];
}

/** A server's health and metrics endpoints, and the file descriptors that keep them reachable. */
export class Monitor {
  readonly tasks: TaskHealth;
  readonly wait: StartupWait;
  private readonly options: MonitorOptions;
  private readonly tls: TlsMaterial | undefined;
  private readonly reserve: DescriptorReserve;
  private readonly overload: OverloadWatch;
  private http: HttpServer | undefined;
  private metrics: ProcessMetrics | undefined;
  readonly instance: string = randomUUID();
  private validity: Validity | undefined;
  private readonly stopWatching: (() => void)[] = [];
  private isStopping = false;

  constructor(options: MonitorOptions) {
    const { logger } = options;
    this.options = options;
    this.wait = new StartupWait(logger);
    this.tasks = new TaskHealth(logTasks(logger), new ClockHealth(logClocks(logger)));
    this.overload = new OverloadWatch(this.tasks.queues, logger);
    this.tls = isLoopback(options.httpHost) ? undefined : options.tls;
    this.validity = options.tls && validityOf(options.tls);
    this.reserve = new DescriptorReserve((starved) => {
      if (starved) logger.warn(`${noDescriptors.text}; rejecting new connections`);
      else logger.info("file descriptors are available again");
    });
  }

  /** While this is true, the server's other ports must reject new connections. */
  readonly isStarved = (): boolean => this.reserve.isStarved;

  get origin(): string {
    return originOf(this.tls === undefined ? "http" : "https", this.options.httpHost, this.options.httpPort);
  }

  notReady(): readonly string[] {
    return [...this.reasons().keys()];
  }

  /** The code of each reason, by its text. */
  private reasons(): ReadonlyMap<string, NotReadyCode> {
    const reasons = new Map<string, NotReadyCode>();
    if (this.isStopping) return reasons.set(`${this.options.name} is stopping`, "other");
    const invalid = this.validity && whyNotValid(this.validity);
    if (invalid !== undefined) reasons.set(invalid, "certificate");
    const ofService = this.wait.reason === undefined ? this.options.notReady() : [this.wait.reason];
    for (const reason of [...(this.isStarved() ? [noDescriptors] : []), ...ofService]) {
      if (typeof reason === "string") reasons.set(reason, "other");
      else reasons.set(reason.text, reason.code);
    }
    return reasons;
  }

  /** The server's report for `quorumlog status`, as JSON. */
  report(role: string, facts: ServiceFacts): string {
    const reasons = this.reasons();
    return ownReport(
      {
        role,
        instance: this.instance,
        notReady: [...reasons.keys()],
        notReadyCodes: [...reasons.values()],
        expiresAt: this.validity?.to,
      },
      {
        ...facts,
        failingTasks: this.tasks.failing,
        overload: this.overload.report(),
        disagreeingClocks: [...this.tasks.clocks.disagreeing].map(([peer, offset]) => ({
          peer,
          offsetSeconds: Math.round(offset / second),
        })),
      },
    );
  }

  /** Call it first, so that probes are answered during a long startup. @throws LogError unavailable. */
  async start(onWaiting?: (reason: string) => void): Promise<void> {
    if (this.isStopping)
      throw new LogError("stopping", `${this.options.name} was stopped before it had started`);
    const { hosts = [], httpHost, httpPort, tls, logger } = this.options;
    if (onWaiting !== undefined) this.wait.onLongWait = onWaiting;
    this.reserve.start();
    this.overload.start();
    this.follow("certificate-reload", tls, (current) => {
      this.validity = validityOf(current);
    });
    if (tls !== undefined)
      this.stopWatching.push(logDependency(() => this.validity && whyNotValid(this.validity), logger));
    if (httpPort !== 0) await this.serveHttp(httpHost, httpPort);
    for (const host of new Set(hosts)) await this.waitForHost(host);
  }

  /** For a process that serves the metrics of several servers on one port, and samples its event loop itself. */
  async sharedMetrics(): Promise<ProcessMetrics> {
    const metrics = await this.options.metrics();
    metrics.watch(this.tasks);
    return metrics;
  }

  private waitForHost(host: string): Promise<void> {
    return this.wait.until(`resolving ${host}`, () => checkOwnHost(host));
  }

  private async serveHttp(host: string, port: number): Promise<void> {
    await this.waitForHost(host);
    const metrics = await this.options.metrics();
    this.metrics = metrics;
    metrics.start(this.tasks);
    const pages: Pages = {
      notReady: () => this.notReady(),
      metrics: (audience) => metrics.page(audience),
      metricsByName: (audience) => metrics.byName(audience),
      isStarved: this.isStarved,
    };
    this.http = new HttpServer(pages, this.tls);
    await this.http.listen({ host, port });
  }

  /**
   * Reloads a value's files until the server closes. Invalid files count as a failing task.
   * @param use receives the current version at once, and then each new one.
   */
  follow<T extends object>(task: string, initial: T | undefined, use?: (current: T) => void): void {
    const source = sourceOf(initial);
    if (source === undefined) return;
    use?.(source.current);
    const changed = (current: T): void => {
      this.options.logger.info({ task }, `reloaded ${Object.values(source.files).join(", ")}`);
      use?.(current);
    };
    this.stopWatching.push(source.watch({ changed, checked: (fault) => this.tasks.record(task, fault) }));
  }

  /** Begins every server's stop: reports it as not ready, and drains it. The caller then closes it. */
  drain(clock: Clock, server: Drainable, drainSeconds = 0): Promise<void> {
    this.isStopping = true;
    this.wait.cancel();
    const { logger } = this.options;
    const report = (progress: DrainProgress): void => {
      if (progress === "lingering")
        logger.info(
          `draining: clients still send here, so serving them for up to ${drainSeconds} s; a second signal exits immediately`,
        );
      else
        logger.warn(
          `stopping after drainSeconds=${drainSeconds} although clients still send here; their sends may fail until they refresh their route`,
        );
    };
    return new Promise((resolve) =>
      clock.soon(() => drain(clock, server, drainSeconds * second, resolve, report)),
    );
  }

  close(): void {
    this.isStopping = true;
    this.wait.cancel();
    this.http?.close();
    this.reserve.stop();
    this.overload.stop();
    for (const stop of this.stopWatching) stop();
    this.metrics?.close();
  }
}
