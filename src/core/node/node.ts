import type { GroupId, NodeId } from "../base/brand.ts";
import { LogError } from "../base/errors.ts";
import type { DiskLock } from "../io/disk.ts";
import type { Address, Connection, ConnectionEvents, Listener, Service } from "../io/network.ts";
import { ClientConnection } from "./client-service.ts";
import { checkNodeConfig, type NodeConfig } from "./config.ts";
import { derivedDirectoryOf, Group } from "./group.ts";
import { PeerLinks } from "./peers/links.ts";
import { MemberChannels } from "./peers/member-channels.ts";
import type { NodePorts } from "./ports.ts";
import { ReadBudget } from "./read-throttle.ts";

/**
 * A node: its groups, its peer connections and its clients. Production and the simulator run this same class
 * with different ports.
 */
export class Node {
  readonly config: NodeConfig;
  readonly groups: ReadonlyMap<GroupId, Group>;
  private readonly ports: NodePorts;
  private readonly links: PeerLinks;
  readonly channels: MemberChannels;
  /** The per-turn read budget, shared by the clients of all protocols. */
  readonly readTurns: ReadBudget;
  private readonly clients = new Set<ClientConnection>();
  /** Connection slots held by clients of other protocols. */
  private externalConnections = 0;
  private listener: Listener | undefined;
  private lock: DiskLock | undefined;
  /** Callbacks waiting for the node to stop. */
  private readonly stopWaiters: (() => void)[] = [];
  private stopped = false;
  /** The callback waiting for the node to start. */
  private starting: ((error: Error | undefined) => void) | undefined;
  private locking = false;
  private failure: Error | undefined;

  /** @throws LogError bad-configuration. */
  constructor(config: NodeConfig, ports: NodePorts) {
    checkNodeConfig(config);
    this.config = config;
    this.ports = ports;
    this.readTurns = new ReadBudget(ports.clock);
    const groups = new Map<GroupId, Group>();
    const addresses = new Map<NodeId, Address>();
    for (const group of config.groups) {
      groups.set(
        group.group,
        new Group(
          config,
          group,
          ports,
          () => this.links,
          () => this.nodesChanged(),
        ),
      );
      for (const peer of group.peers) if (peer.node !== config.self) addresses.set(peer.node, peer.address);
    }
    this.groups = groups;
    this.channels = new MemberChannels(ports.network, groups);
    this.links = new PeerLinks(ports, config.limits, groups, addresses);
  }

  /**
   * Locks the directory, recovers every group, then listens and connects. Calls `done` once; on an error
   * nothing is left open.
   */
  start(done: (error: Error | undefined) => void): void {
    if (this.stopped || this.stopWaiters.length > 0) {
      const text = `node ${this.config.self} was stopped and cannot be restarted`;
      return done(new LogError("stopping", text));
    }
    this.starting = done;
    this.locking = true;
    this.ports.disk.watch((fault) => {
      for (const group of this.groups.values()) group.filesLost(fault);
    }, this.config.groups.map(derivedDirectoryOf));
    this.ports.disk.lock(".", (error, lock) => {
      this.locking = false;
      if (error === undefined) this.lock = lock;
      else this.started(error);
      if (this.stopWaiters.length > 0) this.end();
      else if (error === undefined) this.startGroups([...this.groups.values()]);
    });
  }

  private startGroups([first, ...rest]: readonly Group[]): void {
    if (this.stopWaiters.length > 0) return;
    if (first === undefined) return this.listen();
    first.start((error) => (error === undefined ? this.startGroups(rest) : this.fail(error)));
  }

  private listen(): void {
    const accept = (connection: Connection, service: Service): ConnectionEvents =>
      this.accept(connection, service);
    this.listener = this.ports.network.listen(this.config.listen, accept, (error) => {
      if (this.stopWaiters.length > 0 || this.stopped) return;
      if (error !== undefined) return this.fail(error);
      this.links.update();
      this.links.start();
      for (const group of this.groups.values()) group.listening();
      this.started(undefined);
    });
  }

  private nodesChanged(): void {
    this.links.update();
    for (const client of [...this.clients]) client.announceNodes();
  }

  private started(error: Error | undefined): void {
    const callback = this.starting;
    this.starting = undefined;
    callback?.(error);
  }

  private stoppedEarly(): Error {
    return new LogError("stopping", `node ${this.config.self} was stopped before it had started`);
  }

  /** Startup failed. The error is reported once everything is closed. */
  private fail(error: Error): void {
    this.failure ??= error;
    this.stop(() => undefined);
  }

  /** The number of open client connections. */
  get clientConnections(): number {
    return this.clients.size + this.externalConnections;
  }

  /**
   * Acquires a connection slot for a client of a protocol other than the frame protocol.
   * @returns a function that releases the slot; undefined if all are taken.
   */
  takePlace(): (() => void) | undefined {
    if (this.clientConnections >= this.config.limits.connectionsMax) return undefined;
    this.externalConnections += 1;
    let taken = true;
    return () => {
      if (taken) this.externalConnections -= 1;
      taken = false;
    };
  }

  private accept(connection: Connection, service: Service): ConnectionEvents {
    if (service === "peer-channel") return this.channels.accept(connection);
    if (service !== "client") return this.links.accept(connection, service);
    const { config, ports, groups, readTurns: readBudget } = this;
    const client = new ClientConnection(connection, config, ports, groups, readBudget, () =>
      this.clients.delete(client),
    );
    // At the limit, close the new connection rather than evict an idle one. The port reports the reason.
    if (this.clientConnections >= this.config.limits.connectionsMax) client.abort();
    else this.clients.add(client);
    return client;
  }

  /** Makes all groups read-only or writable, until the process exits. */
  setReadOnly(readOnly: boolean): void {
    for (const group of this.groups.values()) group.setReadOnly(readOnly, () => undefined);
  }

  /** Transfers the leadership of every group that this node leads. It keeps serving. */
  handOver(done: () => void): void {
    const groups = [...this.groups.values()];
    const next = (): void => {
      const group = groups.shift();
      if (group === undefined) done();
      else group.handOver(next);
    };
    next();
  }

  /**
   * Transfers leadership, completes what it can, closes the logs, then the connections. Repeated calls wait
   * for the same shutdown.
   */
  stop(done: () => void): void {
    if (this.stopped) return done();
    this.stopWaiters.push(done);
    // If the lock is still being acquired, shutdown continues when that completes.
    if (this.stopWaiters.length === 1 && !this.locking) this.end();
  }

  private end(): void {
    const ended = (): void => {
      this.stopped = true;
      this.started(this.failure ?? this.stoppedEarly());
      for (const callback of this.stopWaiters.splice(0)) callback();
    };
    const groups = [...this.groups.values()];
    const next = (): void => {
      const group = groups.shift();
      if (group !== undefined) return group.stop(next);
      this.listener?.close();
      this.listener = undefined;
      this.links.stop();
      this.channels.stop();
      for (const client of [...this.clients]) client.end();
      const lock = this.lock;
      this.lock = undefined;
      if (lock === undefined) ended();
      else lock.release(ended);
    };
    next();
  }
}
