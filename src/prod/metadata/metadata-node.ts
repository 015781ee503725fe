import { randomBytes } from "node:crypto";
import * as os from "node:os";
import * as path from "node:path";
import type { Logger } from "pino";
import type { NodeId } from "../../core/base/brand.ts";
import { groupId, nodeId } from "../../core/base/brand.ts";
import { millisecond } from "../../core/base/units.ts";
import type { MetadataLimits } from "../../core/metadata/limits.ts";
import { defaultMetadataLimits, keptLog } from "../../core/metadata/limits.ts";
import { MetadataService } from "../../core/metadata/service.ts";
import type { PeerAddress } from "../../core/node/config.ts";
import { defaultLimits } from "../../core/node/config.ts";
import { Node } from "../../core/node/node.ts";
import { InProcessNetwork } from "../../core/node/peers/in-process-network.ts";
import { Turns } from "../base/turn.ts";
import { version } from "../base/version.ts";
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
import { ownDirectory, refuseUnaccountedData } from "./data-directory.ts";
import type { ZookeeperConfig } from "./zookeeper-config.ts";

const group = groupId("metadata");
/** The placeholder address of a standalone node, which does not listen for peers. */
const standaloneAddress = "127.0.0.1:0";

/** A metadata server in this process, with its Raft node. */
export class MetadataNode {
  private readonly config: ZookeeperConfig;
  private readonly node: Node;
  private readonly service: MetadataService;
  private readonly disk: FileDisk;
  private readonly logger: Logger;

  constructor(config: ZookeeperConfig, logger: Logger) {
    this.config = config;
    this.logger = logger;
    const turns = new Turns();
    const clock = new SystemClock(turns);
    this.disk = new FileDisk(path.join(config.dataLogDir, ownDirectory), turns);
    const self: NodeId = nodeId(`zk${config.serverId}`);
    const peers: readonly PeerAddress[] =
      config.servers.length === 0 ? [{ node: self, address: standaloneAddress }] : config.servers;
    const own = peers.find(({ node }) => node === self)?.address ?? standaloneAddress;
    const others = (): readonly PeerAddress[] => nodesOf(this.node).filter(({ node }) => node !== self);
    const tcp =
      peers.length > 1
        ? new PeerReachability(others, logger).watch(
            new TcpNetwork({ turns, ...peersOnly(config.tls, () => nodesOf(this.node)) }),
          )
        : undefined;
    const network = new InProcessNetwork(own, clock, tcp);
    const random = new HostRandom();
    this.service = new MetadataService({
      self,
      group,
      peers,
      own: () => this.node.groups.get(group),
      ports: { clock, network, random },
      listeners: config.listeners.map(({ address, secure }) => ({
        address,
        wires: new WireTcp({ turns, tls: secure ? config.tls : undefined, contained: logContained(logger) }),
      })),
      onRejected: (host, why) => logger.debug({ host }, `rejected a client: ${why}`),
      secret: (bytes) => new Uint8Array(randomBytes(bytes)),
      serverId: config.serverId,
      extendedTypes: config.extendedTypes,
      superDigest: config.superDigest,
      words: config.words,
      about: environment(),
      limits: limitsOf(config),
    });
    const application = this.service.state;
    const keeping = keptLog;
    const groups = [{ group, peers, directory: "metadata", forceBootstrap: false, application, keeping }];
    const nodeConfig = {
      self,
      processId: process.pid,
      listen: own,
      groups,
      readOnly: false,
      limits: defaultLimits,
    };
    const { disk } = this;
    const trace = new TraceLog(logger);
    this.node = new Node(nodeConfig, {
      clock,
      disk,
      network,
      random,
      trace,
      contained: logContained(logger),
    });
  }

  /** @throws LogError when the directory or a port cannot be used. */
  async start(): Promise<void> {
    refuseUnaccountedData(this.config);
    const place = { key: "dataDir", value: this.config.dataLogDir, origin: "configuration" };
    const settled = (call: (done: (error: Error | undefined) => void) => void): Promise<void> =>
      new Promise((resolve, reject) => {
        call((error) => (error === undefined ? resolve() : reject(startFault(place, error))));
      });
    try {
      await settled((done) => this.disk.makeDirectory("", done));
      await withStartupProgress(this.node, this.logger, () => settled((done) => this.node.start(done)));
      await settled((done) => this.service.start(done));
    } catch (error) {
      await this.stop();
      throw error;
    }
  }

  async stop(): Promise<void> {
    await new Promise<void>((resolve) => this.service.stop(resolve));
    await new Promise<void>((resolve) => this.node.stop(resolve));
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
    connectionsPerAddressMax: config.connectionsPerAddressMax,
    connectionsMax: config.connectionsMax || defaultMetadataLimits.connectionsMax,
  };
}

/** The environment that clients can query. Some use the version to detect protocol features. */
function environment(): ReadonlyMap<string, string> {
  return new Map([
    ["zookeeper.version", `3.8.0-quorumlog-${version}`],
    ["host.name", os.hostname()],
    ["node.version", process.version],
    ["os.name", os.type()],
    ["os.arch", os.arch()],
    ["os.version", os.release()],
    ["user.dir", process.cwd()],
  ]);
}
