import * as path from "node:path";
import type { Logger } from "pino";
import { type Fields, remotingProtocol } from "../../../core/broker/protocol/remoting.ts";
import type { Listener } from "../../../core/io/network.ts";
import type { WireConnection } from "../../../core/io/wire.ts";
import { NameServer } from "../../../core/name-server/name-server.ts";
import type { ValuesLocation } from "../../../core/name-server/name-server-values.ts";
import { SystemClock } from "../../platform/ports/clock.ts";
import { FileDisk } from "../../platform/ports/disk.ts";
import { joinAddress } from "../../platform/process/address.ts";
import { promised } from "../../platform/process/promised.ts";
import { Turns } from "../../platform/process/turn.ts";
import { version } from "../../platform/process/version.ts";
import { logContained } from "../../platform/wire/contained-log.ts";
import { WireTcp } from "../../platform/wire/wire-tcp.ts";
import { Monitor } from "../../runtime/lifecycle/monitor.ts";
import type { ProcessMetrics } from "../../runtime/metrics/process-metrics.ts";
import { listedMax, reportField } from "../../runtime/status/report.ts";
import { BrokerDirectory } from "./broker-directory.ts";
import type { NameServerSettings } from "./port-config.ts";
import { ProxyDirectory } from "./proxy/proxy-directory.ts";

const connectionsMax = 10_000;

/** A name server in this process. It depends on nothing, so it is ready once it listens. */
export class NameServerProcess {
  private readonly settings: NameServerSettings;
  private readonly service: NameServer;
  readonly monitor: Monitor;
  private readonly turns = new Turns();
  private readonly clock: SystemClock;
  private readonly wires: WireTcp;
  private readonly proxies = new ProxyDirectory();
  private readonly brokers = new BrokerDirectory();
  private listener: Listener | undefined;
  private isListening = false;

  constructor(settings: NameServerSettings, logger: Logger) {
    const { httpHost, httpPort, tls, valuesFile } = settings;
    this.settings = settings;
    this.monitor = new Monitor({
      name: "the name server",
      hosts: [settings.host],
      httpHost,
      httpPort,
      tls: tls?.material,
      logger,
      metrics: () => this.metrics(),
      notReady: () => (this.isListening ? [] : ["the name server is starting"]),
    });
    const { isStarved } = this.monitor;
    const { turns } = this;
    this.clock = new SystemClock(turns);
    const config = {
      bindAddress: settings.host,
      listenPort: String(settings.port),
      logLevel: settings.logLevel,
      kvConfigPath: valuesFile ?? "",
    };
    const location = (file: string): ValuesLocation => ({
      disk: new FileDisk(path.resolve(file, "../.."), turns),
      directory: path.basename(path.dirname(file)),
      name: path.basename(file),
    });
    this.service = new NameServer({
      clock: this.clock,
      config,
      values: valuesFile === undefined ? undefined : location(valuesFile),
      extension: this.extension.bind(this),
      onRegistered: (fields) => this.brokers.note(fields),
    });
    this.wires = new WireTcp({ turns, tls, contained: logContained(logger), isStarved });
  }

  private extension(fields: Fields, connection: WireConnection): Fields {
    this.proxies.note(fields, connection);
    if (!(reportField in fields)) return {};
    const proxies = this.proxies.addresses;
    const facts = {
      proxies,
      proxyInstances: proxies.map((address) => this.proxies.instanceAt(address)),
      absentGroups: this.service.absentGroups.slice(0, listedMax),
      unwritableGroups: this.service.unwritableGroups.slice(0, listedMax),
      knownBrokers: this.brokers.all,
    };
    return { [reportField]: this.monitor.report("name-server", facts) };
  }

  /** @throws LogError unavailable if a port is in use. */
  async start(): Promise<void> {
    const address = joinAddress(this.settings.host, this.settings.port);
    try {
      await this.monitor.start();
      await promised<void>((done) => {
        this.listener = this.wires.listen(
          { address, protocol: remotingProtocol, connectionsMax },
          (connection) => this.service.accept(connection),
          (error) => done(error, undefined),
        );
      });
      this.isListening = true;
    } catch (error) {
      await this.stop();
      throw error;
    }
  }

  describe(): string {
    return `name server is serving on port ${this.settings.port}`;
  }

  async stop(): Promise<void> {
    // It replaces its one file atomically, so it has no steps of its own.
    await this.monitor.drain(this.clock, {});
    this.listener?.close();
    this.monitor.close();
  }

  crash(): Promise<void> {
    this.monitor.close();
    return this.turns.handles.halt();
  }

  /** Loads the metrics library only now, because most name servers have no HTTP port. */
  private async metrics(): Promise<ProcessMetrics> {
    const { ProcessMetrics } = await import("../../runtime/metrics/process-metrics.ts");
    const metrics = new ProcessMetrics({ version, tls: this.settings.tls?.material });
    const gauge = (name: string, field: keyof NameServer["counts"]): void =>
      metrics.registry.value(name, () => this.service.counts[field]);
    gauge("quorumlog_name_server_brokers", "brokers");
    gauge("quorumlog_name_server_groups", "groups");
    gauge("quorumlog_name_server_leaders", "leaders");
    return metrics;
  }
}
