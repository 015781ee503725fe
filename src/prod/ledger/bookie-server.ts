import * as fs from "node:fs";
import * as path from "node:path";
import type { Logger } from "pino";
import { LogError } from "../../core/base/errors.ts";
import { millisecond, second } from "../../core/base/units.ts";
import { DiskFault } from "../../core/io/disk.ts";
import { MetadataFault } from "../../core/io/metadata.ts";
import type { BookieConfig } from "../../core/ledger/bookie/bookie-node.ts";
import { BookieNode } from "../../core/ledger/bookie/bookie-node.ts";
import { defaultBookieLimits } from "../../core/ledger/bookie/limits.ts";
import { defaultStoreLimits } from "../../core/storage/options.ts";
import { joinAddress } from "../base/address.ts";
import { Turns } from "../base/turn.ts";
import { waitForMetadata } from "../metadata/client/wait-for-metadata.ts";
import { ZookeeperMetadata } from "../metadata/client/zookeeper-metadata.ts";
import { logMetadataOutage } from "../metadata/log-outage.ts";
import { SystemClock } from "../ports/clock.ts";
import { FileDisk } from "../ports/disk.ts";
import { HostRandom } from "../ports/random.ts";
import { HttpServer } from "../service/http.ts";
import { logContained } from "../wire/contained-log.ts";
import { WireTcp } from "../wire/wire-tcp.ts";
import type { BookieSettings } from "./bookie-config.ts";
import { BookieMetrics } from "./bookie-metrics.ts";
import { logAutoRecovery, rejoinWaitingText } from "./recovery-log.ts";
import { logRefusals } from "./refusal-log.ts";

const connectionsMax = 4_096;
/** How long startup waits for the metadata servers. */
const metadataMsMax = 30_000;
/** The interval between checks for lost bookies. */
const repairInterval = 5 * second;
/** A startup that waits this long for other bookies reports the reason to its caller. */
const rejoinNoticeMs = 10_000;
/** The minimum interval between checks of free disk space. */
const capacityMs = 1_000;

/** A bookie in this process, with its health and metrics endpoints. */
export class BookieServer {
  private readonly settings: BookieSettings;
  private readonly logger: Logger;
  private readonly clock: SystemClock;
  private readonly metadata: ZookeeperMetadata;
  private readonly node: BookieNode;
  private readonly http: HttpServer;
  private waiting: string | undefined;
  private unwatch = (): void => undefined;
  private capacity = { total: 0, free: 0 };
  private startedAt = 0;
  private capacityAt = Number.NEGATIVE_INFINITY;

  private onWaiting: (reason: string) => void = () => undefined;

  constructor(settings: BookieSettings, logger: Logger) {
    const logged = logAutoRecovery(logger);
    const logRefusal = logRefusals(logger);
    this.settings = settings;
    this.logger = logger;
    const turns = new Turns();
    this.clock = new SystemClock(turns);
    this.metadata = new ZookeeperMetadata(
      { servers: settings.zkServers, sessionTimeoutMs: settings.zkTimeoutMs },
      this.clock,
      turns,
    );
    const metrics = new BookieMetrics(() => this.node);
    this.node = new BookieNode(
      configOf(settings),
      {
        clock: this.clock,
        // The journal and the entry logs may be on different disks.
        disk: new FileDisk("/", turns, metrics.disk),
        wire: new WireTcp({ turns, contained: logContained(logger) }),
        random: new HostRandom(),
        metadata: this.metadata,
        capacity: () => this.diskCapacity(),
      },
      {
        metadataProblem: (problem) =>
          problem === undefined
            ? logger.info("The metadata is verified again. Resuming.")
            : logger.error(problem),
        failed: (error) => {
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
        collected: (ledgers) => logger.info(`garbage collection forgot ${ledgers} deleted ledgers`),
        ...logged,
        rejoinBlocked: (reason) => {
          logged.rejoinBlocked(reason);
          this.noteRejoinWait(rejoinWaitingText(reason));
        },
      },
    );
    this.http = new HttpServer({
      notReady: () => this.notReady(),
      metrics: () => metrics.text(),
      metricsByName: () => metrics.json(),
    });
  }

  get id(): string {
    return configOf(this.settings).id;
  }

  private notReady(): readonly string[] {
    return this.node.bookie === undefined ? [this.waiting ?? "the bookie is starting"] : this.node.notReady;
  }

  private noteRejoinWait(reason: string): void {
    this.waiting = reason;
    if (performance.now() - this.startedAt > rejoinNoticeMs) this.onWaiting(reason);
  }

  private diskCapacity(): { readonly total: number; readonly free: number } {
    const now = performance.now();
    if (now - this.capacityAt < capacityMs) return this.capacity;
    this.capacityAt = now;
    fs.statfs(this.settings.ledgerDirectory, (error, found) => {
      if (error !== null) return;
      this.capacity = { total: found.blocks * found.bsize, free: found.bavail * found.bsize };
    });
    return this.capacity;
  }

  /**
   * @param onWaiting is called repeatedly with the reason while startup depends on other bookies.
   * @throws LogError
   */
  async start(onWaiting: (reason: string) => void = () => undefined): Promise<void> {
    const { settings } = this;
    this.onWaiting = onWaiting;
    this.startedAt = performance.now();
    for (const warning of settings.warnings) this.logger.warn(warning);
    const { blocks, bavail, bsize } = await statFileSystem(settings.ledgerDirectory);
    this.capacity = { total: blocks * bsize, free: bavail * bsize };
    try {
      const servers = `${settings.zkServers} (zkServers)`;
      await waitForMetadata(this.metadata, servers, metadataMsMax, (line) => this.logger.warn(line));
      if (settings.httpPort !== 0) await this.http.listen({ host: settings.host, port: settings.httpPort });
      await new Promise<void>((resolve, reject) => {
        this.node.start((error) => (error === undefined ? resolve() : reject(faultOf(error, settings))));
      });
      this.unwatch = logMetadataOutage(this.metadata, settings.zkServers, this.logger);
    } catch (error) {
      await this.stop();
      throw error;
    }
  }

  async stop(): Promise<void> {
    this.unwatch();
    this.http.close();
    await new Promise<void>((resolve) => this.node.stop(resolve));
    await new Promise<void>((resolve) => this.metadata.close(() => resolve()));
  }
}

async function statFileSystem(directory: string): Promise<fs.StatsFs> {
  await fs.promises.mkdir(directory, { recursive: true });
  return await fs.promises.statfs(directory);
}

function configOf(settings: BookieSettings): BookieConfig {
  const { advertised, host, port, httpPort } = settings;
  const directories = {
    journalDirectory: path.resolve(settings.journalDirectory),
    ledgerDirectory: path.resolve(settings.ledgerDirectory),
  };
  const endpoints = [{ id: "bookie", host: advertised, port, protocol: "bookie-rpc" }];
  if (httpPort !== 0)
    endpoints.push({ id: "httpserver", host: advertised, port: httpPort, protocol: "http" });
  return {
    id: joinAddress(advertised, port),
    root: settings.ledgersRoot,
    listen: joinAddress(host, port),
    journalDirectory: directories.journalDirectory.slice(1),
    ledgerDirectory: directories.ledgerDirectory.slice(1),
    journalName: directories.journalDirectory,
    ledgerName: directories.ledgerDirectory,
    service: { endpoints, properties: [] },
    readOnly: settings.readOnly,
    connectionsMax,
    journal: defaultStoreLimits,
    limits: defaultBookieLimits,
    collectInterval: settings.collectIntervalMs * millisecond,
    checkpointInterval: settings.checkpointIntervalMs * millisecond,
    repair: settings.repairs
      ? { interval: repairInterval, lostAfter: settings.lostAfterSeconds * second }
      : undefined,
  };
}

function faultOf(error: Error, { ledgerDirectory }: BookieSettings): LogError {
  if (error instanceof LogError) return error;
  if (error instanceof MetadataFault)
    return new LogError("unavailable", `a metadata request failed during startup: ${error.message}`, {
      cause: error,
    });
  const isLocked = error instanceof DiskFault && error.code === "locked";
  const message = isLocked ? error.message : `${ledgerDirectory}: ${error.message}`;
  return new LogError(isLocked ? "directory-in-use" : "disk-error", message, { cause: error });
}
