import * as fs from "node:fs";
import * as path from "node:path";
import type { Logger } from "pino";
import { groupId, nodeId } from "../../core/base/brand.ts";
import { millisecond } from "../../core/base/units.ts";
import { delayMsMax } from "../../core/broker/delay.ts";
import { BrokerService } from "../../core/broker/service.ts";
import type { PeerAddress } from "../../core/node/config.ts";
import { defaultLimits } from "../../core/node/config.ts";
import { Node } from "../../core/node/node.ts";
import { joinAddress } from "../base/address.ts";
import { Turns } from "../base/turn.ts";
import { SystemClock } from "../ports/clock.ts";
import { FileDisk } from "../ports/disk.ts";
import { HostRandom } from "../ports/random.ts";
import { TraceLog } from "../service/logging.ts";
import { TcpNetwork } from "../service/network.ts";
import { nodesOf, PeerReachability } from "../service/peer-reachability.ts";
import { peersOnly } from "../service/peers-only.ts";
import { startFault } from "../service/start-fault.ts";
import { withStartupProgress } from "../service/startup-progress.ts";
import { logContained } from "../wire/contained-log.ts";
import { WireTcp } from "../wire/wire-tcp.ts";
import type { BrokerSettings } from "./broker-config.ts";
import { LegacyCommitLog } from "./legacy-commit-log.ts";
import { LegacyMismatchLog } from "./legacy-mismatch-log.ts";

const connectionsMax = 10_000;
const hourMs = 3_600_000;
/** Inside the store directory, next to RocketMQ's own files. */
const directory = "quorumlog";
const groupDirectory = "log";
/** A foreign entry could stop every broker or delete a topic, and a trim would delete messages before they expire. */
const whyClientsCannotWrite =
  "this log belongs to a broker group, so log clients cannot append to it or trim it. " +
  "Send messages with a RocketMQ client, and set fileReservedTime to delete them sooner";
/** RocketMQ's tools expect these fields. */
const placeholderStats = {
  sendThreadPoolQueueSize: "0",
  sendThreadPoolQueueHeadWaitTimeMills: "0",
  pullThreadPoolQueueSize: "0",
  pullThreadPoolQueueHeadWaitTimeMills: "0",
  pageCacheLockTimeMills: "0",
  commitLogDiskRatio: "0.0",
  timerReadBehind: "0",
  timerOffsetBehind: "0",
  timerCongestNum: "0",
  timerEnqueueTps: "0.0",
  timerDequeueTps: "0.0",
};

/** A broker in this process, with its Raft node. */
export class BrokerServer {
  private readonly settings: BrokerSettings;
  private readonly node: Node;
  private readonly disk: FileDisk;
  private readonly logger: Logger;
  private readonly service: BrokerService;
  private readonly legacy: LegacyCommitLog | undefined;
  private readonly startedAt = Date.now();

  /** First imports a legacy commit log, if there is one. @throws LogError if that log cannot be used. */
  static async open(settings: BrokerSettings, logger: Logger): Promise<BrokerServer> {
    const turns = new Turns();
    const own = path.join(settings.directory, directory);
    const legacy = await LegacyCommitLog.open({
      root: settings.directory,
      commitLog: settings.commitLog,
      directory: path.join(own, "old"),
      hasGroupLog: fs.existsSync(path.join(own, groupDirectory)),
      retentionMs: settings.retentionHours * hourMs,
      turns,
      log: (level, text) => logger[level](text),
    });
    const server = new BrokerServer(settings, logger, turns, legacy);
    await legacy?.restore(server.service.state);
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
    const clock = new SystemClock(turns);
    // Nodes form a group only if they have the same legacy commit log.
    const group = groupId(
      legacy === undefined ? settings.name : `${settings.name}.${legacy.digest.slice(0, 12)}`,
    );
    const self = nodeId(settings.self);
    const { peers, host, port, tls } = settings;
    const retentionMs = settings.retentionHours * hourMs;
    this.service = new BrokerService({
      self,
      cluster: settings.cluster,
      name: settings.name,
      address: joinAddress(host, port),
      nameServices: settings.nameServers,
      group: () => this.node.groups.get(group),
      old: legacy,
      clock,
      wires: new WireTcp({ turns, tls, contained: logContained(logger) }),
      delayMsMax: Math.min(delayMsMax, retentionMs),
      connectionsMax,
      warn: (text) => logger.warn(text),
      about: () => this.runtimeInfo(),
    });
    if (legacy !== undefined) this.service.state.forgotten = (place) => legacy.forget(place);
    this.disk = new FileDisk(path.join(settings.directory, directory), turns);
    // A message delayed for the full retention period must survive long enough to be consumed.
    const keeping = { ageMax: (retentionMs + hourMs) * millisecond };
    const application = this.service.state;
    const groups = [
      {
        group,
        peers,
        directory: groupDirectory,
        forceBootstrap: false,
        keeping,
        application,
        whyClientsCannotWrite,
      },
    ];
    const others = (): readonly PeerAddress[] => nodesOf(this.node).filter(({ node }) => node !== self);
    const tcp = new TcpNetwork({ turns, ...peersOnly(tls, () => nodesOf(this.node)) });
    const listen = peers.find(({ node }) => node === self)?.address ?? "";
    this.node = new Node(
      { self, processId: process.pid, listen, groups, readOnly: false, limits: defaultLimits },
      {
        clock,
        disk: this.disk,
        network: new PeerReachability(others, logger).watch(tcp),
        random: new HostRandom(),
        trace: new LegacyMismatchLog(new TraceLog(logger), logger, legacy !== undefined),
        contained: logContained(logger),
      },
    );
  }

  /** The data for `mqadmin clusterList` and `brokerStatus`. Fields that do not apply are 0. */
  private runtimeInfo(): { readonly [name: string]: string } {
    const { broker, state } = this.service;
    return {
      ...placeholderStats,
      bootTimestamp: String(this.startedAt),
      brokerVersionDesc: "V5_3_3",
      brokerVersion: "479",
      brokerActive: String(broker.isLeaderReady),
      earliestMessageTimeStamp: String(state.oldestAt ?? -1),
      putTps: broker.rates.taken,
      getTransferredTps: broker.rates.deliveryRate,
      putMessageTimesTotal: String(broker.messages),
      topics: String(state.topics.size),
      delayedMessages: String(state.delayed.size),
    };
  }

  /** @throws LogError when the directory or a port cannot be used. */
  async start(): Promise<void> {
    const place = { key: "storePathRootDir", value: this.settings.directory, origin: "configuration" };
    const settled = (call: (done: (error: Error | undefined) => void) => void): Promise<void> =>
      new Promise((resolve, reject) => {
        call((error) => (error === undefined ? resolve() : reject(startFault(place, error))));
      });
    await settled((done) => this.disk.makeDirectory("", done));
    await withStartupProgress(this.node, this.logger, () => settled((done) => this.node.start(done)));
    await settled((done) => this.service.start(done));
  }

  async stop(): Promise<void> {
    this.service.stop();
    await new Promise<void>((resolve) => this.node.stop(resolve));
    this.legacy?.stop();
  }
}
