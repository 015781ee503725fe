import * as fs from "node:fs";
import type { Logger } from "pino";
import { LogError } from "../../../core/base/errors.ts";
import { millisecond, second } from "../../../core/base/units.ts";
import { DiskFault } from "../../../core/io/disk.ts";
import { isMetadataFault, MetadataFault } from "../../../core/io/metadata.ts";
import type { WireNetwork } from "../../../core/io/wire.ts";
import { type BookieConfig, BookieNode } from "../../../core/ledger/bookie/bookie-node.ts";
import { defaultBookieLimits } from "../../../core/ledger/bookie/limits.ts";
import { readInstanceId } from "../../../core/ledger/metadata/cluster.ts";
import { defaultStoreLimits } from "../../../core/storage/options.ts";
import { bookieNetwork } from "../../clients/ledgers/bookie-network.ts";
import { ZookeeperMetadata } from "../../clients/metadata/zookeeper-metadata.ts";
import { SystemClock } from "../../platform/ports/clock.ts";
import { FileDisk } from "../../platform/ports/disk.ts";
import { HaltableDisk } from "../../platform/ports/haltable-disk.ts";
import { HostRandom } from "../../platform/ports/random.ts";
import { joinAddress } from "../../platform/process/address.ts";
import { promisedTask } from "../../platform/process/promised.ts";
import { Turns } from "../../platform/process/turn.ts";
import { logContained } from "../../platform/wire/contained-log.ts";
import { WireTcp } from "../../platform/wire/wire-tcp.ts";
import { Monitor } from "../../runtime/lifecycle/monitor.ts";
import { isOutage } from "../../runtime/lifecycle/startup-wait.ts";
import { diskReport, trafficOf } from "../../runtime/status/own-report.ts";
import { logMetadataOutage } from "../metadata/log-outage.ts";
import type { BookieSettings } from "./bookie-config.ts";
import { directoriesOnDisk, measureVolume } from "./bookie-disk.ts";
import { BookieMetrics } from "./bookie-metrics.ts";
import { logCorruption } from "./corruption-log.ts";
import { withOwnCluster } from "./former-metadata.ts";
import { logAutoRecovery } from "./recovery-log.ts";
import { logAuthenticationFailures, logRefusals } from "./refusal-log.ts";

const connectionsMax = 4_096;
/** The interval between checks for lost bookies. */
const repairInterval = 5 * second;
const scrubTick = 5 * second;

/** A bookie in this process, with its health and metrics endpoints. */
export class BookieServer {
  private settings: BookieSettings;
  private readonly logger: Logger;
  private readonly turns = new Turns();
  private readonly clock = new SystemClock(this.turns);
  private readonly metrics: BookieMetrics;
  readonly monitor: Monitor;
  private metadata: ZookeeperMetadata | undefined;
  private disk: FileDisk | undefined;
  private node: BookieNode | undefined;
  /** Why the disk has failed. The bookie then acknowledges nothing until it is restarted. */
  failure: string | undefined;
  private unwatch = (): void => undefined;

  constructor(settings: BookieSettings, logger: Logger) {
    this.settings = settings;
    this.logger = logger;
    this.metrics = new BookieMetrics(() => this.node, settings.ledgerDirectory, settings.tls?.material);
    this.monitor = new Monitor({
      name: "the bookie",
      hosts: [settings.host],
      httpHost: settings.host,
      httpPort: settings.httpPort,
      tls: settings.tls?.material,
      logger,
      metrics: () => this.metrics,
      notReady: () => this.notReady(),
    });
  }

  private createNode(metadata: ZookeeperMetadata): BookieNode {
    const { settings, logger, turns, metrics } = this;
    const logRefusal = logRefusals(logger);
    const logCorrupt = logCorruption(logger);
    // The journal and the entry logs may be on different disks.
    this.disk = new FileDisk("/", turns, metrics.disk);
    return new BookieNode(
      configOf(settings),
      {
        clock: this.clock,
        tasks: this.monitor.tasks,
        disk: new HaltableDisk(this.disk, turns.handles),
        wire: this.createWire(),
        random: new HostRandom(),
        metadata,
        distrusted: logAuthenticationFailures(logger),
        measure: measureVolume((run) => this.clock.soon(run)),
        capacity: () => this.node?.entries?.space.capacity ?? { total: 0, free: 0 },
        report: () => this.report(),
      },
      {
        fencesRestored: (ledgers) =>
          logger.info(
            "This bookie may have served from another disk, so it reads the metadata of each new ledger from now on. " +
              `It has fenced its ledgers that are closed, deleted or have unreadable metadata (ledgers: ${ledgers}).`,
          ),
        metadataProblem: (problem) =>
          problem === undefined
            ? logger.info("The metadata is verified again. Resuming.")
            : logger.error(problem),
        failed: (error) => {
          this.failure = error.message;
          logger.fatal(
            { err: error },
            `the disk failed, so no more entries will be acknowledged: ${error.message}`,
          );
        },
        readOnly: (readOnly, reason) =>
          logger.warn(`${readOnly ? "now read-only" : "writable again"}: ${reason}`),
        refused: (operation, status, why) => {
          metrics.refused(operation, status);
          logRefusal(operation, status, why);
        },
        shortOfSpace: (isShort) =>
          isShort
            ? logger.warn(
                "Disk space is short. Forcing garbage collection and compaction; delete ledgers or add space.",
              )
            : logger.info("Disk usage is below diskUsageWarnThreshold again."),
        journalTruncated: (tornBytes) =>
          logger.warn(
            { tornBytes },
            `truncated ${tornBytes} bytes of an unreadable last write in the journal. ` +
              "A crash has torn it before it was acknowledged, or the disk has corrupted it",
          ),
        corruptionFound: (data) => {
          metrics.corruptions.add(data.part);
          logCorrupt(data);
        },
        collected: (ledgers) => logger.info(`garbage collection forgot ${ledgers} deleted ledgers`),
        ...logAutoRecovery(logger),
      },
    );
  }

  /** While TLS is being enabled in a cluster, a bookie accepts it before it uses it. */
  private createWire(): WireNetwork {
    const { settings, logger, turns } = this;
    const distrusted = logAuthenticationFailures(logger);
    const { isStarved } = this.monitor;
    const inbound = new WireTcp({
      turns,
      tls: settings.tls,
      contained: logContained(logger),
      isStarved,
      distrusted,
    });
    const outbound = bookieNetwork(turns, settings.access, distrusted);
    return { listen: inbound.listen.bind(inbound), connect: outbound.connect.bind(outbound) };
  }

  get id(): string {
    return this.settings.id;
  }

  private report(): string {
    const { node, id } = this;
    const { disk } = this.metrics;
    const { journalDirectory, ledgerDirectory, extraLedgerDirectories } = this.settings;
    return this.monitor.report("bookie", {
      disk: diskReport(
        [journalDirectory, ledgerDirectory, ...extraLedgerDirectories],
        this.disk?.stalledSeconds ?? 0,
      ),
      traffic: trafficOf(disk.syncSeconds.count, disk.syncSeconds),
      clusterId: node?.bookie?.identity.instanceId,
      compatibleWith: this.settings.compatibleWith,
      bookie: {
        id,
        isReadOnly: node?.bookie?.readOnly ?? true,
        isRefusing: node?.isRefusing,
        corruptLedgers: node?.entries?.corrupt.all.size ?? 0,
        underReplicatedLedgers: node?.underReplicatedLedgers,
        unreadableLedgers: node?.unreadableLedgers,
      },
    });
  }

  private notReady(): readonly string[] {
    return this.node?.bookie === undefined ? ["the bookie is starting"] : this.node.notReady;
  }

  /**
   * Waits for the metadata servers for as long as it takes.
   * @param onWaiting receives the reason, possibly more than once, if that takes long.
   * @throws LogError
   */
  async start(onWaiting: (reason: string) => void = () => undefined): Promise<void> {
    const { logger } = this;
    const { wait } = this.monitor;
    const { warnings, ledgerDirectory, zkServers } = this.settings;
    for (const warning of warnings) logger.warn(warning);
    await fs.promises.mkdir(ledgerDirectory, { recursive: true });
    try {
      this.monitor.follow("login-reload", this.settings.access.login);
      await this.monitor.start(onWaiting);
      const settings = await wait.until(`waiting for a metadata server at ${zkServers}`, () =>
        withOwnCluster(this.settings),
      );
      this.settings = settings;
      for (const warning of settings.warnings.slice(warnings.length)) logger.warn(warning);
      const session = {
        servers: settings.zkServers,
        // The bookie checks its cookie on each connection.
        followsMembers: true,
        sessionTimeoutMs: settings.zkTimeoutMs,
        access: settings.access,
        distrusted: logAuthenticationFailures(logger),
      };
      const metadata = new ZookeeperMetadata(session, this.clock, this.turns);
      this.metadata = metadata;
      do await wait.forMetadata(metadata, `${settings.zkServers} (zkServers)`);
      while (!(await this.startNode(metadata)));
      this.unwatch = logMetadataOutage(metadata, settings.zkServers, logger);
    } catch (error) {
      await this.stop();
      throw error;
    }
  }

  /** @returns false if the metadata was lost meanwhile or not formatted, so that startup must begin again. */
  private async startNode(metadata: ZookeeperMetadata): Promise<boolean> {
    const node = this.createNode(metadata);
    this.node = node;
    const error = await new Promise<Error | undefined>((resolve) => node.start(resolve));
    if (error === undefined) return true;
    const fault = faultOf(error, this.settings);
    // Only a bookie with an empty disk reports this. One that has data refuses to start without its cluster.
    const isUnformatted = fault.code === "wrong-cluster" && isMetadataFault(fault.cause, "no-node");
    if (!isUnformatted && !isOutage(error)) throw fault;
    await this.stopNode();
    if (isUnformatted) await this.waitForCluster(metadata, fault.message);
    else this.logger.warn(`${fault.message}; starting again`);
    return false;
  }

  private async waitForCluster(metadata: ZookeeperMetadata, why: string): Promise<void> {
    await this.monitor.wait.until(`waiting: ${why}`, () =>
      promisedTask(readInstanceId(metadata, this.settings.ledgersRoot)).catch((error: unknown) => {
        throw isMetadataFault(error, "no-node") ? new LogError("unavailable", why) : error;
      }),
    );
  }

  private async stopNode(): Promise<void> {
    const { node } = this;
    this.node = undefined;
    if (node !== undefined) await new Promise<void>((resolve) => node.stop(resolve));
  }

  describe(): string {
    return `bookie ${this.id} serves${this.settings.readOnly ? ", read-only" : ""}`;
  }

  async stop(): Promise<void> {
    const { metadata } = this;
    await this.monitor.drain(this.clock, this.node?.drainSteps() ?? {});
    this.unwatch();
    await this.stopNode();
    if (metadata !== undefined) await new Promise<void>((resolve) => metadata.close(() => resolve()));
    this.monitor.close();
  }

  crash(): Promise<void> {
    this.unwatch();
    this.monitor.close();
    this.metadata?.simulateCrash();
    return this.turns.handles.halt();
  }
}

function configOf(settings: BookieSettings): BookieConfig {
  const { advertised, host, port, httpPort } = settings;
  const endpoints = [{ id: "bookie", host: advertised, port, protocol: "bookie-rpc" }];
  if (httpPort !== 0)
    endpoints.push({ id: "httpserver", host: advertised, port: httpPort, protocol: "http" });
  return {
    id: settings.id,
    root: settings.ledgersRoot,
    listen: joinAddress(host, port),
    ...directoriesOnDisk(settings),
    usage: settings.usage,
    service: { endpoints, properties: [] },
    readOnly: settings.readOnly,
    connectionsMax,
    journal: settings.storeLimits ?? defaultStoreLimits,
    limits: defaultBookieLimits,
    collectInterval: settings.collectIntervalMs * millisecond,
    checkpointInterval: settings.checkpointIntervalMs * millisecond,
    scrub:
      settings.scrubIntervalSeconds === 0
        ? undefined
        : {
            interval: settings.scrubIntervalSeconds * second,
            bytesPerSecond: settings.scrubBytesPerSecond,
            tick: scrubTick,
          },
    repair: settings.repairs
      ? {
          interval: repairInterval,
          lostAfter: settings.lostAfterSeconds * second,
          openLedgerGrace: settings.openLedgerGraceMs * millisecond,
          fullAuditInterval: settings.fullAuditSeconds * second || Number.POSITIVE_INFINITY,
        }
      : undefined,
  };
}

function faultOf(error: Error, { ledgerDirectory }: BookieSettings): LogError {
  if (error instanceof LogError) return error;
  if (isMetadataFault(error, "not-authorised"))
    return new LogError(
      "bad-configuration",
      `${error.path} is protected: set zkLoginFile to the cluster's login`,
      { cause: error },
    );
  if (error instanceof MetadataFault)
    return new LogError("unavailable", `a metadata request failed during startup: ${error.message}`, {
      cause: error,
    });
  const isLocked = error instanceof DiskFault && error.code === "locked";
  const message = isLocked ? error.message : `${ledgerDirectory}: ${error.message}`;
  return new LogError(isLocked ? "directory-in-use" : "disk-error", message, { cause: error });
}
