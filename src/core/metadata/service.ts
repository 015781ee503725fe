import type { GroupId, NodeId } from "../base/brand.ts";
import type { ClientPorts } from "../client/client.ts";
import { type ClientPeer, clientConfig } from "../client/client-config.ts";
import type { Roster } from "../commitlog/roster.ts";
import type { Drainable } from "../io/drain.ts";
import type { MemberNetwork } from "../io/member-network.ts";
import type { Address, Listener } from "../io/network.ts";
import type { TaskPorts } from "../io/periodic-task.ts";
import type { WireNetwork } from "../io/wire.ts";
import { type Announcement, Announcements } from "./announcements.ts";
import { zookeeperProtocol } from "./codes.ts";
import { EnsembleConfig, type ServerLine } from "./ensemble-config.ts";
import { EnsembleLog, type LocalGroup } from "./group-log.ts";
import { type MetadataLog, MetadataServer, type MetadataServerOptions } from "./server.ts";
import { MetadataState } from "./state.ts";

export interface MetadataServiceOptions
  extends Omit<MetadataServerOptions, "state" | "log" | "clock" | "ensemble"> {
  readonly self: NodeId;
  readonly group: GroupId;
  /** The voters of the static configuration. */
  readonly peers: readonly ClientPeer[];
  /** Whether this server is the only one, without observers too. */
  readonly isStandalone: boolean;
  readonly lines?: ReadonlyMap<NodeId, ServerLine>;
  /** The group on this node, once it has started. */
  readonly own: () => LocalGroup | undefined;
  /** What the other members pass on to their clients, and how to reach those members. */
  readonly announce?: { readonly own: Announcement; network(): MemberNetwork };
  readonly ports: ClientPorts & Pick<TaskPorts, "tasks">;
  /** The endpoints for ZooKeeper clients; at least one. */
  readonly listeners: readonly { readonly wires: WireNetwork; readonly address: Address }[];
  /** Called when the port rejects a connection. */
  readonly onRejected?: (host: string, why: string) => void;
  /** Lets the simulator observe how the server uses the log. */
  readonly wrapLog?: (log: MetadataLog) => MetadataLog;
  /** The same for the members that it reads. */
  readonly wrapRoster?: (roster: Roster) => Roster;
}

/**
 * What a node of the metadata group runs on top of its log, in production and in simulation: the state
 * machine, which is the group's application, and the server for ZooKeeper clients.
 */
export class MetadataService {
  readonly state: MetadataState = new MetadataState();
  /** Undefined until the service has started. */
  server: MetadataServer | undefined;
  private readonly options: MetadataServiceOptions;
  private readonly log: EnsembleLog;
  private readonly listeners: Listener[] = [];
  private announcements: Announcements | undefined;

  constructor(options: MetadataServiceOptions) {
    this.options = options;
    const { self, group, peers, own, ports, limits } = options;
    const client = clientConfig({ group, peers, name: self });
    this.log = new EnsembleLog({ self, group: own, client, ports, timeout: limits.leaderlessMax });
  }

  /** Starts serving clients. The node must already be running. */
  start(done: (error: Error | undefined) => void): void {
    const { options, state, log } = this;
    const { clock } = options.ports;
    const { self, isStandalone, announce, lines = new Map() } = options;
    const roster = (): Roster | undefined => {
      const found = options.own()?.roster();
      return found && (options.wrapRoster?.(found) ?? found);
    };
    if (announce !== undefined && !isStandalone)
      this.announcements = new Announcements({
        self,
        clock,
        own: announce.own,
        network: announce.network(),
        members: () => server.ensemble.members.map(({ node }) => node),
        changed: () => server.refreshEnsemble(),
      });
    const announcement = (node: NodeId): Announcement | undefined => this.announcements?.of(node);
    const server: MetadataServer = new MetadataServer({
      ...options,
      state,
      log: options.wrapLog?.(log) ?? log,
      clock,
      ensemble: new EnsembleConfig({ self, isStandalone, lines, roster, announcement }),
    });
    this.server = server;
    options.ports.tasks?.queues.set("requests", () => ({
      ...server.load,
      resource: isStandalone ? "disk" : "replication",
    }));
    this.announcements?.start();
    this.open(server, options.listeners, done);
  }

  private open(
    server: MetadataServer,
    [endpoint, ...rest]: MetadataServiceOptions["listeners"],
    done: (error: Error | undefined) => void,
  ): void {
    if (endpoint === undefined) return done(undefined);
    const { limits, onRejected } = this.options;
    const { connectionsMax } = limits;
    const protocol = { ...zookeeperProtocol, frameBytesMax: limits.requestBytesMax };
    const listening = { address: endpoint.address, protocol, connectionsMax };
    const listener = endpoint.wires.listen(
      onRejected === undefined ? listening : { ...listening, turnedAway: onRejected },
      (connection) => server.accept(connection),
      (error) => (error === undefined ? this.open(server, rest, done) : done(error)),
    );
    this.listeners.push(listener);
  }

  /** The steps before `stop`. Clients are disconnected only once the other servers have a leader. */
  drainSteps(node: Required<Pick<Drainable, "handOver">>): Drainable {
    const connections = () => [...(this.server?.connections ?? [])];
    return {
      handOver: (done) => node.handOver(done),
      stopAccepting: () => {
        for (const connection of connections()) connection.stopReading();
      },
      isBusy: () => connections().some(({ isDraining, inFlight }) => isDraining && inFlight > 0),
    };
  }

  /** Disconnects the clients, whose sessions continue on other servers. Stop the node afterwards. */
  stop(done: () => void): void {
    for (const listener of this.listeners) listener.close();
    this.announcements?.stop();
    this.server?.stop();
    this.log.close(done);
  }
}
