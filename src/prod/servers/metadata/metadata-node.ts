import { randomBytes } from "node:crypto";
import * as os from "node:os";
import * as path from "node:path";
import type { Logger } from "pino";
import { type NodeId, nodeId } from "../../../core/base/brand.ts";
import { kibibyte, millisecond, second } from "../../../core/base/units.ts";
import { serverWritesOnly } from "../../../core/metadata/group-log.ts";
import { defaultMetadataLimits, keptLog, type MetadataLimits } from "../../../core/metadata/limits.ts";
import { MetadataService } from "../../../core/metadata/service.ts";
import { defaultLimits, type PeerAddress } from "../../../core/node/config.ts";
import { InProcessNetwork } from "../../../core/node/peers/in-process-network.ts";
import { splitAddress } from "../../platform/process/address.ts";
import { version } from "../../platform/process/version.ts";
import { latest } from "../../platform/process/watched-files.ts";
import { WireTcp } from "../../platform/wire/wire-tcp.ts";
import { peersOnly } from "../../runtime/lifecycle/peers-only.ts";
import { RaftNode } from "../../runtime/lifecycle/raft-node.ts";
import {
  metadataGroup as group,
  logDirectory,
  ownDirectory,
  refuseUnaccountedData,
} from "./data-directory.ts";
import { clientAddressesOf, hostFacts, ownAnnouncement } from "./host-facts.ts";
import { defineMetadataMetrics } from "./metadata-metrics.ts";
import { RefusalLog } from "./refusal-log.ts";
import { lineOf } from "./server-lines.ts";
import type { ZookeeperConfig } from "./zookeeper-config.ts";

/** At startup, what one read returns is decoded and applied in one turn. */
const startupReads = { readBytesMax: 128 * kibibyte, snapshotReadBytes: 512 * kibibyte };
/** The placeholder address of a standalone node, which does not listen for peers. */
const standaloneAddress = "127.0.0.1:0";

/** A metadata server in this process, with its Raft node. */
export class MetadataNode {
  private readonly config: ZookeeperConfig;
  readonly raft: RaftNode;
  private readonly service: MetadataService;
  private isListening = false;

  constructor(config: ZookeeperConfig, logger: Logger) {
    this.config = config;
    const self: NodeId = nodeId(`zk${config.serverId}`);
    const { servers, isStandalone } = config;
    const observers = servers.filter(({ isObserver }) => isObserver);
    const peers: readonly PeerAddress[] =
      servers.length === 0
        ? [{ node: self, address: standaloneAddress }]
        : servers.filter(({ isObserver }) => !isObserver);
    const own = servers.find(({ node }) => node === self)?.address ?? standaloneAddress;
    const refusalLog = new RefusalLog(logger);
    this.raft = new RaftNode({
      name: "the metadata server",
      self,
      role: "metadata",
      facts: () => {
        const { answered = 0, latencySum = 0 } = this.service.server?.totals ?? {};
        return { traffic: { operations: answered, timed: answered, seconds: latencySum / second } };
      },
      clientAddresses: (node) => clientAddressesOf(config, node),
      directory: path.join(config.dataLogDir, ownDirectory),
      directorySetting: { key: "dataDir", value: config.dataLogDir, origin: "configuration" },
      hosts: [...(isStandalone ? [] : [own]), ...config.listeners.map(({ address }) => address)].map(
        (address) => splitAddress(address).host,
      ),
      httpHost: config.httpHost,
      httpPort: config.httpPort,
      sharesMetrics: config.sharesMetrics,
      tls: config.tls?.material,
      security: (members) => peersOnly(config.tls, members),
      connectionsMax: defaultLimits.connectionsMax,
      logger,
      notReady: () => (this.isListening ? [] : ["the client port is not open yet"]),
    });
    const { turns, clock, random, tcp, contained, metrics, monitor } = this.raft;
    const network = new InProcessNetwork(own, clock, isStandalone ? undefined : tcp);
    this.service = new MetadataService({
      self,
      group,
      peers,
      isStandalone,
      lines: new Map(servers.map((server) => [server.node, lineOf(server)])),
      own: () => this.raft.node.groups.get(group),
      announce: { own: ownAnnouncement(config), network: () => this.raft.node.channels.of(group) },
      ports: { clock, network, random, tasks: monitor.tasks },
      listeners: config.listeners.map(({ address, secure }) => ({
        address,
        wires: new WireTcp({
          turns,
          tls: secure ? config.tls : undefined,
          contained,
          isStarved: monitor.isStarved,
        }),
      })),
      onRejected: (host, why) => refusalLog.rejected(host, why),
      onRefused: (refusal) => refusalLog.refused(refusal),
      host: { ...hostFacts(config), report: () => this.raft.report() },
      secret: (bytes) => new Uint8Array(randomBytes(bytes)),
      serverId: config.serverId,
      extendedTypes: config.extendedTypes,
      superDigest: config.superDigest,
      authentication: {
        ...config.authentication,
        get passwords() {
          return latest(config.authentication.passwords);
        },
      },
      onUnauthenticated: (host, why) => refusalLog.unauthenticated(host, why),
      words: config.words,
      about: environment(),
      limits: limitsOf(config),
    });
    const application = this.service.state;
    const keeping = keptLog;
    const members = { peers, observers, allowsEvenSizes: true };
    const groups = [
      {
        group,
        ...members,
        ...serverWritesOnly,
        directory: logDirectory,
        forceBootstrap: false,
        application,
        keeping,
      },
    ];
    const nodeConfig = {
      self,
      processId: process.pid,
      listen: own,
      groups,
      readOnly: false,
      compatibleWith: config.compatibleWith,
      limits: { ...defaultLimits, ...config.timing, ...config.storeLimits, ...startupReads },
    };
    this.raft.create(nodeConfig, network);
    defineMetadataMetrics(metrics.registry, this.service, refusalLog.counts);
  }

  /** @throws LogError when the directory or a port cannot be used. */
  async start(onWaiting?: (reason: string) => void): Promise<void> {
    refuseUnaccountedData(this.config);
    try {
      this.raft.monitor.follow("account-reload", this.config.authentication.passwords);
      await this.raft.start(undefined, onWaiting);
      await this.raft.step((done) => this.service.start(done));
      this.isListening = true;
    } catch (error) {
      await this.stop();
      throw error;
    }
  }

  describe(): string {
    return `serving ZooKeeper clients at ${this.config.listeners.map(({ address }) => address).join(" and ")}`;
  }

  stop(): Promise<void> {
    return this.raft.stop(
      () => new Promise((resolve) => this.service.stop(resolve)),
      this.service.drainSteps(this.raft.node),
    );
  }

  crash(): Promise<void> {
    return this.raft.crash();
  }

  abandon(): Promise<void> {
    return this.raft.abandon();
  }
}

function limitsOf(config: ZookeeperConfig): MetadataLimits {
  return {
    ...defaultMetadataLimits,
    tick: config.tickMs * millisecond,
    sessionTimeoutMin: config.sessionTimeoutMsMin * millisecond,
    sessionTimeoutMax: config.sessionTimeoutMsMax * millisecond,
    leaderlessMax: config.tickMs * config.syncLimit * millisecond,
    firstLeaderMax: config.tickMs * config.initLimit * millisecond,
    requestBytesMax: config.requestBytesMax,
    connectionsPerAddressMax: config.connectionsPerAddressMax,
    connectionsMax: config.connectionsMax || defaultMetadataLimits.connectionsMax,
  };
}

/** The environment that clients can query. Some use the version to detect protocol features. */
function environment(): ReadonlyMap<string, string> {
  return new Map([
    ["zookeeper.version", `3.9.3-quorumlog-${version}`],
    ["host.name", os.hostname()],
    ["node.version", process.version],
    ["os.name", os.type()],
    ["os.arch", os.arch()],
    ["os.version", os.release()],
    ["user.dir", process.cwd()],
  ]);
}
