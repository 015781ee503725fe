import { randomUUID } from "node:crypto";
import type { Logger } from "pino";
import { TaskHealth } from "../../core/io/task-health.ts";
import { isLoopback, originOf } from "../base/address.ts";
import type { ProcessMetrics } from "../metrics/process-metrics.ts";
import { ownReport } from "../report/own-report.ts";
import type { ServiceFacts } from "../report/report.ts";
import type { TlsMaterial } from "../tls/tls-files.ts";
import { expiryOf } from "../tls/tls-files.ts";
import { DescriptorReserve } from "./descriptor-reserve.ts";
import { HttpServer } from "./http.ts";
import { logTasks } from "./task-log.ts";

export const noDescriptors = "the process has no file descriptor left (ulimit -n)";

export interface MonitorOptions {
  /** For messages, such as `the bookie`. */
  readonly name: string;
  readonly httpHost: string;
  /** 0 disables the HTTP port. */
  readonly httpPort: number;
  /** The HTTP port uses it unless it is on loopback. */
  readonly tls: TlsMaterial | undefined;
  readonly logger: Logger;
  /** Called only if there is an HTTP port. */
  metrics(): ProcessMetrics | Promise<ProcessMetrics>;
  /** Why the service is not ready; empty when it is. */
  notReady(): readonly string[];
}

/** A server's health and metrics endpoints, and the file descriptors that keep them reachable. */
export class Monitor {
  readonly tasks: TaskHealth;
  private readonly options: MonitorOptions;
  private readonly tls: TlsMaterial | undefined;
  private readonly reserve: DescriptorReserve;
  private http: HttpServer | undefined;
  private metrics: ProcessMetrics | undefined;
  private readonly instance = randomUUID();
  private expiresAt: number | undefined;
  private isStopping = false;

  constructor(options: MonitorOptions) {
    const { logger } = options;
    this.options = options;
    this.tasks = new TaskHealth(logTasks(logger));
    this.tls = isLoopback(options.httpHost) ? undefined : options.tls;
    this.reserve = new DescriptorReserve((starved) => {
      if (starved) logger.warn(`${noDescriptors}; rejecting new connections`);
      else logger.info("file descriptors are available again");
    });
  }

  /** While this is true, the server's other ports must reject new connections. */
  readonly isStarved = (): boolean => this.reserve.isStarved;

  get origin(): string {
    return originOf(this.tls === undefined ? "http" : "https", this.options.httpHost, this.options.httpPort);
  }

  notReady(): readonly string[] {
    if (this.isStopping) return [`${this.options.name} is stopping`];
    return [...new Set([...(this.isStarved() ? [noDescriptors] : []), ...this.options.notReady()])];
  }

  /** The server's report for `quorumlog status`, as JSON. */
  report(role: string, facts: ServiceFacts): string {
    const { tls } = this.options;
    this.expiresAt ??= tls && expiryOf(tls);
    return ownReport(
      { role, instance: this.instance, notReady: this.notReady(), expiresAt: this.expiresAt },
      { ...facts, failingTasks: this.tasks.failing },
    );
  }

  /** Call it first, so that probes are answered during a long startup. @throws LogError unavailable. */
  async start(): Promise<void> {
    const { httpHost: host, httpPort: port } = this.options;
    this.reserve.start();
    if (port === 0) return;
    const metrics = await this.options.metrics();
    this.metrics = metrics;
    metrics.start(this.tasks);
    const pages = {
      notReady: () => this.notReady(),
      metrics: () => metrics.registry.metrics(),
      metricsByName: () => metrics.byName(),
      isStarved: this.isStarved,
    };
    this.http = new HttpServer(pages, this.tls);
    await this.http.listen({ host, port });
  }

  /** From now on the server is reported as not ready. */
  stopping(): void {
    this.isStopping = true;
  }

  close(): void {
    this.http?.close();
    this.reserve.stop();
    this.metrics?.close();
  }
}
