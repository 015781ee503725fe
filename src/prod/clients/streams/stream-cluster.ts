import { LogError } from "../../../core/base/errors.ts";
import { withRetries } from "../../../core/io/metadata-retries.ts";
import { Ledgers } from "../../../core/ledger/client/ledgers.ts";
import { refuseUnfinishedRestore } from "../../../core/ledger/metadata/restore-marker.ts";
import { findBinding, ledgerServers } from "../../../core/stream/binding.ts";
import { parseNamespaceUri } from "../../../core/stream/namespace-uri.ts";
import type { StreamPorts } from "../../../core/stream/stream-ports.ts";
import { StreamStore } from "../../../core/stream/stream-store.ts";
import { SystemClock } from "../../platform/ports/clock.ts";
import { HostRandom } from "../../platform/ports/random.ts";
import { promisedTask } from "../../platform/process/promised.ts";
import { Turns } from "../../platform/process/turn.ts";
import type { ClusterAccess } from "../common/cluster-access.ts";
import { commandAccess, warnOnce } from "../common/command-access.ts";
import { bookieNetwork } from "../ledgers/bookie-network.ts";
import { waitForMetadata } from "../metadata/wait-for-metadata.ts";
import { ZookeeperMetadata } from "../metadata/zookeeper-metadata.ts";

const connectMsMax = 10_000;

/** Connections to the metadata servers and bookies of one namespace. */
export class StreamCluster {
  readonly turns: Turns = new Turns();
  readonly clock: SystemClock = new SystemClock(this.turns);
  readonly namespace: string;
  readonly metadata: ZookeeperMetadata;
  /** The metadata servers. */
  readonly servers: string;
  /** Called each time a bookie fails. */
  suspected: (bookie: string) => void = () => undefined;
  /** The session and the znode of the bookies, once the cluster is open. */
  bookies: { readonly ledgerMetadata: ZookeeperMetadata; readonly root: string } | undefined;
  private readonly uri: string;
  private readonly zkTimeoutMs: number;
  private readonly access: ClusterAccess;
  private readonly distrusted: ((why: string) => void) | undefined;
  private ledgerMetadata: ZookeeperMetadata | undefined;
  private ledgers: Ledgers | undefined;

  /**
   * @param uri the namespace's URI.
   * @param distrusted receives why a connection failed authentication.
   * @throws LogError bad-configuration.
   */
  constructor(
    uri: string,
    zkTimeoutMs: number,
    access: ClusterAccess = commandAccess(),
    distrusted?: (why: string) => void,
  ) {
    const { servers, path } = parseNamespaceUri(uri);
    this.uri = uri;
    this.access = access;
    this.distrusted = distrusted;
    this.servers = servers;
    this.namespace = path;
    this.zkTimeoutMs = zkTimeoutMs;
    this.metadata = this.session(servers, path);
  }

  private session(servers: string, identityPath: string): ZookeeperMetadata {
    const { access, distrusted } = this;
    return new ZookeeperMetadata(
      { servers, sessionTimeoutMs: this.zkTimeoutMs, access, distrusted, identityPath },
      this.clock,
      this.turns,
    );
  }

  /** Waits for the metadata servers. @throws LogError unavailable. */
  async waitUntilConnected(msMax: number = connectMsMax): Promise<void> {
    await waitForMetadata(this.metadata, this.servers, msMax);
  }

  /** @throws LogError unavailable, or bad-configuration when no bookies are bound to the namespace. */
  async open(): Promise<StreamPorts> {
    await this.waitUntilConnected();
    const bound = await promisedTask(
      withRetries(this.metadata, () => findBinding(this.metadata, this.namespace)),
    );
    if (bound === undefined)
      throw new LogError(
        "bad-configuration",
        `no bookkeeper is bound to ${this.uri}: see quorumlog namespace create, or dlog admin bind`,
      );
    const root = bound.binding.bkLedgersPath;
    const bkZkServers = ledgerServers(bound.binding, this.servers);
    if (bkZkServers !== this.servers) {
      this.ledgerMetadata ??= this.session(bkZkServers, root);
      this.ledgerMetadata.retryWindow = this.metadata.retryWindow;
      await waitForMetadata(this.ledgerMetadata, bkZkServers, connectMsMax);
    }
    const { clock, turns, distrusted = warnOnce } = this;
    const metadata = this.ledgerMetadata ?? this.metadata;
    await promisedTask(refuseUnfinishedRestore(metadata, root));
    this.bookies = { ledgerMetadata: metadata, root };
    const network = bookieNetwork(turns, this.access, distrusted);
    const suspected = (bookie: string): void => this.suspected(bookie);
    this.ledgers = new Ledgers(
      { clock, random: new HostRandom(), network, metadata, suspected, distrusted },
      { root },
    );
    return { clock, ledgers: this.ledgers, store: new StreamStore(this.metadata, this.namespace) };
  }

  /** Drops every connection. The sessions last until they time out. */
  crash(): Promise<void> {
    for (const session of [this.metadata, this.ledgerMetadata]) session?.simulateCrash();
    return this.turns.handles.halt();
  }

  async close(): Promise<void> {
    this.turns.enter();
    this.ledgers?.close();
    const sessions = [this.metadata, this.ledgerMetadata];
    await Promise.all(
      sessions.map((one) => new Promise<void>((done) => (one ? one.close(() => done()) : done()))),
    );
  }
}
