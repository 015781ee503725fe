import * as fs from "node:fs";
import * as path from "node:path";
import type { Logger } from "pino";
import { groupId, nodeId } from "../../../core/base/brand.ts";
import { mebibyte, millisecond } from "../../../core/base/units.ts";
import { BrokerService } from "../../../core/broker/service.ts";
import { defaultLimits } from "../../../core/node/config.ts";
import { joinAddress, splitAddress } from "../../platform/process/address.ts";
import { Turns } from "../../platform/process/turn.ts";
import { version } from "../../platform/process/version.ts";
import { WireTcp } from "../../platform/wire/wire-tcp.ts";
import { brokerLogDirectory } from "../../runtime/data-directory/find-log.ts";
import { Monitor } from "../../runtime/lifecycle/monitor.ts";
import { peersOnly } from "../../runtime/lifecycle/peers-only.ts";
import { RaftNode } from "../../runtime/lifecycle/raft-node.ts";
import { logDependency } from "../../runtime/logging/dependency-log.ts";
import { ProcessMetrics } from "../../runtime/metrics/process-metrics.ts";
import { trafficOf } from "../../runtime/status/own-report.ts";
import { reportField } from "../../runtime/status/report.ts";
import { WatchedAcl } from "./access/watched-acl.ts";
import type { BrokerSettings } from "./broker-config.ts";
import { defineBrokerMetrics } from "./broker-metrics.ts";
import { type DiskUsage, measureDisk, shortageOf } from "./disk-usage.ts";
import { LegacyCommitLog } from "./import/apache-commit-log.ts";
import { legacyDirectory } from "./import/apache-manifest.ts";
import { LegacyMismatchLog } from "./import/apache-mismatch-log.ts";
import { RuntimeInfo } from "./runtime-info.ts";

const name = "the broker";
const connectionsMax = 10_000;
const diskIntervalMs = 1_000;
/** A restart replays at most about this much of the log. */
const checkpointBytes = 24 * mebibyte;
const hourMs = 3_600_000;
/** Inside the store directory, next to RocketMQ's own files. */
const directory = "quorumlog";
/** A foreign entry could stop every broker or delete a topic, and a trim would delete messages before they expire. */
const whyClientsCannotWrite =
  "this log belongs to a broker group, so log clients cannot append to it or trim it. " +
  "Send messages with a RocketMQ client, and set finishedRetentionHours to delete them sooner";

/** A broker in this process, with its Raft node. */
export class BrokerServer {
  private readonly settings: BrokerSettings;
  readonly raft: RaftNode;
  private readonly logger: Logger;
  private readonly service: BrokerService;
  private readonly legacy: LegacyCommitLog | undefined;
  private readonly acl: WatchedAcl | undefined;
  private readonly info: RuntimeInfo;
  private disk: DiskUsage = { totalBytes: 0, freeBytes: 0 };
  private diskTimer: NodeJS.Timeout | undefined;
  private unwatch = (): void => undefined;

  /** First imports a legacy commit log, if there is one. @throws LogError if that log cannot be used. */
  static async open(settings: BrokerSettings, logger: Logger): Promise<BrokerServer> {
    // Reading a large commit log takes long, and liveness probes must succeed meanwhile.
    const tls = settings.tls?.material;
    const monitor = new Monitor({
      name,
      httpHost: settings.httpHost,
      httpPort: settings.httpPort,
      tls,
      logger,
      metrics: () => new ProcessMetrics({ version, tls }),
      notReady: () => ["the broker is reading its legacy commit log"],
    });
    try {
      await monitor.start();
      return await BrokerServer.withLegacyLog(settings, logger);
    } finally {
      monitor.close();
    }
  }

  private static async withLegacyLog(settings: BrokerSettings, logger: Logger): Promise<BrokerServer> {
    const turns = new Turns();
    const own = path.join(settings.directory, directory);
    const hasGroupLog = fs.existsSync(path.join(own, brokerLogDirectory));
    const legacy = await LegacyCommitLog.open({
      root: settings.directory,
      commitLog: settings.commitLog,
      acceptsLoss: settings.acceptsImportLoss,
      delayLevelsMs: settings.consumers.delayLevelsMs,
      directory: path.join(own, legacyDirectory),
      hasGroupLog,
      retentionMs: settings.retentionHours * hourMs,
      turns,
      log: (level, text) => logger[level](text),
    });
    const server = new BrokerServer(settings, logger, turns, legacy);
    const { state } = server.service;
    state.imported = legacy && (() => legacy.importedState());
    // A new member would otherwise read it while it serves.
    if (!hasGroupLog) state.initialize();
    return server;
  }

  private constructor(
    settings: BrokerSettings,
    logger: Logger,
    turns: Turns,
    legacy: LegacyCommitLog | undefined,
  ) {
    this.settings = settings;
    this.logger = logger;
    this.legacy = legacy;
    // Nodes form a group only if they have the same legacy commit log.
    const group = groupId(
      legacy === undefined ? settings.name : `${settings.name}.${legacy.digest.slice(0, 12)}`,
    );
    const self = nodeId(settings.self);
    const { peers, host, port, tls } = settings;
    const retentionMs = settings.retentionHours * hourMs;
    const listen = peers.find(({ node }) => node === self)?.address ?? "";
    this.raft = new RaftNode({
      name,
      self,
      role: "broker",
      hosts: [host, splitAddress(listen).host],
      facts: () => ({
        traffic: trafficOf(this.service.broker.messages, this.raft.metrics.disk.syncSeconds),
        nameServers: settings.nameServers,
        broker: {
          group: settings.name,
          address: joinAddress(host, port),
          diskShortage: this.service.broker.disk.shortage,
          indexGaps: this.service.broker.rebuilder.gaps.length,
          permission: settings.operation.permission,
          retention: this.service.broker.retention,
          stoppedGroups: this.service.broker.stoppedGroups,
        },
      }),
      directory: path.join(settings.directory, directory),
      directorySetting: { key: "storePathRootDir", value: settings.directory, origin: "configuration" },
      httpHost: settings.httpHost,
      httpPort: settings.httpPort,
      sharesMetrics: settings.sharesMetrics,
      tls: tls?.material,
      security: (members) => peersOnly(tls, members),
      connectionsMax: defaultLimits.connectionsMax,
      turns,
      logger,
      listener: new LegacyMismatchLog(logger, legacy !== undefined),
      notReady: () => this.notReady(),
    });
    const { clock, contained, metrics, monitor } = this.raft;
    this.acl = settings.acl && new WatchedAcl(settings.acl, logger);
    this.acl?.defineMetrics(metrics.registry);
    this.service = new BrokerService({
      access: this.acl?.control,
      self,
      cluster: settings.cluster,
      name: settings.name,
      address: joinAddress(host, port),
      nameServices: settings.nameServers,
      group: () => this.raft.node.groups.get(group),
      members: () => this.raft.node.channels.of(group),
      contained,
      old: legacy,
      consumerSettings: { ...settings.consumers, importedGroups: legacy?.groups },
      clock,
      tasks: monitor.tasks,
      wires: new WireTcp({ turns, tls, contained, isStarved: monitor.isStarved }),
      messaging: settings.messaging,
      operation: settings.operation,
      vipAddress: settings.vipPort === undefined ? undefined : joinAddress(host, settings.vipPort),
      diskShortage: () => shortageOf(this.disk, settings.diskPercentMax),
      diskFreeBytes: () => this.disk.freeBytes,
      delayMsMax: settings.delayMsMax,
      connectionsMax,
      warn: (text) => logger.warn(text),
      about: (fields) => (reportField in fields ? { [reportField]: this.raft.report() } : this.runtimeInfo()),
    });
    this.info = new RuntimeInfo(this.service);
    if (legacy !== undefined) this.service.state.forgotten = (place) => legacy.forget(place);
    // A message delayed for the full retention period must survive long enough to be consumed.
    const keeping = {
      ageMax: (retentionMs + hourMs) * millisecond,
      ...(settings.retentionBytes > 0 && { bytesMax: settings.retentionBytes }),
    };
    const application = this.service.state;
    const groups = [
      {
        group,
        peers,
        directory: brokerLogDirectory,
        // A new member's file lists it beside the one that it replaces.
        allowsEvenSizes: true,
        forceBootstrap: false,
        keeping,
        application,
        whyClientsCannotWrite,
      },
    ];
    this.raft.create({
      self,
      processId: process.pid,
      listen,
      groups,
      readOnly: false,
      compatibleWith: settings.compatibleWith,
      limits: { ...defaultLimits, ...settings.timing, ...settings.storeLimits, checkpointBytes },
    });
    defineBrokerMetrics(metrics.registry, this.service);
  }

  /** Clients find a broker only through a name server, and one is enough. */
  private notReady(): readonly string[] {
    const { registrations } = this.service;
    if (registrations.length === 0) return ["the client port is not open yet"];
    const problems = registrations.flatMap(({ problem }) => problem ?? []);
    return problems.length < registrations.length ? [] : problems;
  }

  private async measure(): Promise<void> {
    this.info.noteMidnight();
    this.disk = (await measureDisk(this.settings.directory)) ?? this.disk;
  }

  private runtimeInfo(): { readonly [name: string]: string } {
    const [status] = this.raft.statuses();
    return {
      ...this.info.table(this.disk),
      nodeState: status?.standing ?? "",
      nodeStateReason: status?.reason ?? "",
      raftRole: status?.role ?? "",
      writeMode: status?.intake ?? "",
    };
  }

  /** @throws LogError when the directory or a port cannot be used. */
  async start(): Promise<void> {
    try {
      this.acl?.start(this.raft.monitor);
      await this.raft.start();
      this.service.state.initialize();
      await this.measure();
      await this.raft.step((done) => this.service.start(done));
    } catch (error) {
      await this.stop();
      throw error;
    }
    this.diskTimer = setInterval(() => void this.measure(), diskIntervalMs).unref();
    const problems = (): readonly string[] =>
      this.service.registrations.flatMap(({ problem }) => problem ?? []);
    this.unwatch = logDependency(() => problems().join("; ") || undefined, this.logger);
  }

  async stop(): Promise<void> {
    clearInterval(this.diskTimer);
    this.unwatch();
    await this.raft.stop(() => this.service.stop(), this.service.drain, this.settings.drainSeconds);
    this.legacy?.stop();
  }

  crash(): Promise<void> {
    clearInterval(this.diskTimer);
    this.unwatch();
    return this.raft.crash();
  }

  abandon(): Promise<void> {
    return this.raft.abandon();
  }
}
