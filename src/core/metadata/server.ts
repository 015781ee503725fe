import { NumberMap } from "../base/number-map.ts";
import { type Micros, millisecond } from "../base/units.ts";
import type { Clock, Timer } from "../io/clock.ts";
import { requestOverheadBytes } from "../io/delay-window.ts";
import type { Events } from "../io/events.ts";
import { FairAdmission, type Load } from "../io/fair-admission.ts";
import type { WireConnection } from "../io/wire.ts";
import { providedAclFormatVersion } from "../storage/format/format.ts";
import type { AuthenticationOptions } from "./authentication.ts";
import { type Attachment, type Call, ZooKeeperConnection } from "./connection.ts";
import { configPath, type EnsembleConfig } from "./ensemble-config.ts";
import { changeEvent, sessionEvent, sessionText } from "./events.ts";
import type { HostFacts } from "./four-letter-words.ts";
import { checkReleased } from "./invariants.ts";
import { Latencies } from "./latencies.ts";
import type { MetadataLimits } from "./limits.ts";
import { type ConnectEntry, encodeEntry, type MetadataEntry, type RequestEntry } from "./log-entry.ts";
import type { ConnectRequest } from "./records.ts";
import type { Refusal } from "./refusal.ts";
import { SessionTracker } from "./session-tracker.ts";
import type { Connected, MetadataState, StateListener } from "./state.ts";
import type { Change } from "./transaction.ts";
import { Watches } from "./watches.ts";
import type { Outcome, Write } from "./write.ts";

/** The log of the metadata group, as its servers use it. */
export interface MetadataLog {
  /** Whether this node is the group's leader. */
  readonly leads: boolean;
  readonly term: number;
  /** If this node leads, no other has replaced it before this time. Otherwise -Infinity. */
  readonly confirmedAt: Micros;
  /** Whether this node knows the leader. */
  readonly hasLeader: boolean;
  /** False while this node has lost its disk and not caught up, is repairing corrupt records, or has failed. */
  readonly isMember: boolean;
  /**
   * Appends an entry at most once, after those of earlier calls. @param failed is called if the entry may
   * never be committed.
   */
  append(body: Uint8Array, failed: () => void): void;
  /** Appends an entry if this node is the leader, and drops it otherwise. */
  propose(body: Uint8Array): void;
  /** The proven age of the changes up to a zxid. */
  ageOf(zxid: number): Micros;
  /** The entries that precede one that this leader proposes now, and are not applied; undefined if that is unknown. */
  pendingCommands(): readonly Uint8Array[] | undefined;
  /** Whether the group has a directory format. If not, its leader proposes it once all members support it. */
  requireFormat(version: number): boolean;
}

export interface MetadataServerOptions extends AuthenticationOptions {
  readonly state: MetadataState;
  readonly log: MetadataLog;
  readonly clock: Clock;
  /** This server's id in its ensemble, from 0 to 255. */
  readonly serverId: number;
  readonly ensemble: EnsembleConfig;
  /** Whether clients may create TTL znodes. ZooKeeper also refuses them by default. */
  readonly extendedTypes: boolean;
  /** The enabled four-letter words. */
  readonly words: ReadonlySet<string>;
  /** What `envi` prints: `zookeeper.version` and facts about the host. */
  readonly about: ReadonlyMap<string, string>;
  readonly host?: HostFacts;
  readonly onRefused?: (refusal: Refusal) => void;
  readonly events?: Events;
}

interface Result {
  readonly write: Write;
  readonly outcome: Outcome;
}

/** Waits for an entry that this server has proposed. Exactly one of the methods is called. */
interface Waiter {
  applied(result: Result | undefined): void;
  /** This server will not see the entry applied, although it may be committed. */
  lost(): void;
}

const noLeader = "this server has no leader, and read-only mode is not supported";

/** A ZooKeeper-compatible server on one node of the metadata group. */
export class MetadataServer implements StateListener {
  readonly state: MetadataState;
  readonly limits: MetadataLimits;
  readonly ensemble: EnsembleConfig;
  readonly startedAt: Micros;
  /** Since when this server has been the leader, to a quarter of a tick. */
  leadingSince: Micros | undefined;
  readonly watches: Watches = new Watches();
  readonly connections: Set<ZooKeeperConnection> = new Set();
  latencies: Latencies = new Latencies();
  /** The requests since the start, which `resetStatistics` does not affect. */
  readonly totals: { answered: number; latencySum: Micros } = { answered: 0, latencySum: 0 };
  /**
   * Connections by session id. Each is open, and so is in `connections`: it is removed when it closes, and it
   * is closed when its session ends or moves.
   */
  private readonly attached = new Map<bigint, ZooKeeperConnection>();
  private readonly options: MetadataServerOptions;
  private readonly sessionTracker: SessionTracker;
  /** For writes and syncs. Sessions and their heartbeats bypass it. ZooKeeper has no refusal, so requests just wait. */
  private readonly admission: FairAdmission<ZooKeeperConnection>;
  /**
   * A random id of this process. Every server applies every entry, and recognizes its own by this. A server
   * id would not do: after a restart, the replayed entries of the earlier process would complete new
   * requests.
   */
  private readonly origin: number;
  /**
   * The entries of this process that are neither applied nor lost, by number. A waiter is removed before it
   * is called, so it is called once, even if an entry that was given up is applied after all.
   */
  private waiting = new NumberMap<Waiter>();
  /** The number of the last entry. None is used twice with one `origin`. */
  private number = 0;
  private nextSession: bigint;
  private timer: Timer | undefined;
  private stopped = false;

  constructor(options: MetadataServerOptions) {
    this.options = options;
    this.state = options.state;
    this.limits = options.limits;
    this.ensemble = options.ensemble;
    this.startedAt = this.now;
    this.admission = new FairAdmission(options.clock);
    const random = options.secret(6);
    this.origin = random.reduce((sum, byte) => sum * 256 + byte, 0);
    // A session id is the server id, the start time and a counter, so ids are unique across servers and
    // restarts.
    const startedMs = BigInt(this.wallMs) & 0xff_ffff_ffffn;
    this.nextSession = BigInt.asIntN(64, (BigInt(options.serverId) << 56n) | (startedMs << 16n));
    this.sessionTracker = new SessionTracker({
      ...options,
      connections: this.attached,
      tag: () => this.tag(),
      hasQueuedEntries: (connection) => this.admission.waitingBytes(connection) > 0,
      append: (entry, applied) =>
        this.append(entry.number, encodeEntry(entry), { applied, lost: () => undefined }),
    });
    this.state.listener = this;
    this.tick();
  }

  get load(): Load {
    return this.admission.load;
  }

  get words(): ReadonlySet<string> {
    return this.options.words;
  }

  get host(): HostFacts | undefined {
    return this.options.host;
  }

  get about(): ReadonlyMap<string, string> {
    return this.options.about;
  }

  get authentication(): AuthenticationOptions {
    return this.options;
  }

  /** Whether `sasl` and `x509` ACLs may enter the log. A server that enables neither leaves the format as it is. */
  requireAclFormat(): boolean {
    const { authentication, log } = this.options;
    return (authentication?.schemes.length ?? 0) > 0 && log.requireFormat(providedAclFormatVersion);
  }

  /** Without a leader nothing can be written. A server that does not count towards the quorum must not appear as a follower. */
  get isServing(): boolean {
    return this.options.log.hasLeader && this.options.log.isMember;
  }

  get mode(): "standalone" | "leader" | "follower" | "observer" {
    if (this.ensemble.isStandalone) return "standalone";
    if (this.options.log.leads) return "leader";
    return this.ensemble.isObserver ? "observer" : "follower";
  }

  /** Reads the present members, and notifies the watchers of `/zookeeper/config` if they have changed. */
  refreshEnsemble(): void {
    const { tree, zxid } = this.state;
    for (const path of this.ensemble.refresh(zxid))
      this.watches.changed({ kind: "data", path, acl: tree.get(configPath)?.acl ?? [] }, -1);
  }

  refused(refusal: Refusal): void {
    this.options.onRefused?.(refusal);
  }

  /** Frames of all clients, including those that have disconnected. */
  get packets(): { readonly received: number; readonly sent: number } {
    let { received, sent } = this.closedTotals;
    for (const connection of this.connections) {
      received += connection.received;
      sent += connection.responses.sent;
    }
    return { received, sent };
  }
  private readonly closedTotals = { received: 0, sent: 0 };

  /** Restarts the server's latencies and packet counts from 0. */
  resetStatistics(): void {
    const { received, sent } = this.packets;
    this.closedTotals.received -= received;
    this.closedTotals.sent -= sent;
    this.latencies = new Latencies();
  }

  /** Restarts the statistics of each connection from 0. Those of the server stay. */
  resetConnectionStatistics(): void {
    Object.assign(this.closedTotals, this.packets);
    for (const connection of this.connections) {
      [connection.received, connection.responses.sent] = [0, 0];
      connection.latencies = new Latencies();
    }
  }

  get now(): Micros {
    return this.options.clock.monotonic();
  }

  /** Since the Unix epoch. */
  get wallMs(): number {
    return Math.floor(this.options.clock.wall() / millisecond);
  }

  private tag(): { readonly origin: number; readonly number: number } {
    this.number += 1;
    return { origin: this.origin, number: this.number };
  }

  private tick(): void {
    checkReleased(this.connections.size, this.attached.size, this.watches);
    for (const connection of this.connections) connection.excusePause();
    this.sessionTracker.step();
    this.refreshEnsemble();
    this.leadingSince = this.options.log.leads ? (this.leadingSince ?? this.now) : undefined;
    this.requireAclFormat();
    for (const connection of [...this.connections])
      if (connection.attachment === undefined && this.now - connection.openedAt > this.limits.greetingTimeout)
        connection.refuse("handshake", "it has not opened a session in time");
      else if (!connection.authenticator.isCurrent()) connection.end();
    // A connection that has sent nothing yet may bring a four-letter word, which needs no leader.
    if (this.sessionTracker.isLeaderlessTooLong)
      for (const connection of [...this.connections])
        if (!connection.isNew) connection.refuse("no-leader", noLeader);
    this.timer = this.options.clock.at(this.now + Math.floor(this.limits.tick / 4), () => this.tick());
  }

  /** Disconnects all clients. Their sessions continue on other servers. */
  stop(): void {
    this.stopped = true;
    this.timer?.cancel();
    this.state.listener = undefined;
    for (const connection of [...this.connections]) connection.end();
  }

  // ---- Connections

  /** @returns undefined to refuse the connection, which the port then closes. */
  accept(socket: WireConnection): ZooKeeperConnection | undefined {
    if (this.stopped) return undefined;
    const { host } = socket.remote;
    const [kind, why] = this.whyNotAccepted(host) ?? [];
    if (kind !== undefined) return void this.refused({ kind, host, message: `refused a connection: ${why}` });
    const connection = new ZooKeeperConnection(socket, this);
    this.connections.add(connection);
    return connection;
  }

  private whyNotAccepted(host: string): readonly [Refusal["kind"], string] | undefined {
    const { connectionsMax, connectionsPerAddressMax } = this.limits;
    if (this.connections.size >= connectionsMax)
      return ["connection-limit", `${connectionsMax} connections are open, the limit of maxCnxns`];
    if (connectionsPerAddressMax === 0) return undefined;
    let same = 0;
    for (const connection of this.connections) if (connection.socket.remote.host === host) same += 1;
    if (same < connectionsPerAddressMax) return undefined;
    return ["connection-limit", `${same} connections from ${host} are open, the limit of maxClientCnxns`];
  }

  /** Called when a connection has closed. */
  connectionClosed(connection: ZooKeeperConnection): void {
    if (!this.connections.delete(connection)) return;
    this.closedTotals.received += connection.received;
    this.closedTotals.sent += connection.responses.sent;
    this.watches.forget(connection);
    this.admission.withdraw(connection);
    const { session, index } = connection.attachment ?? {};
    if (session === undefined || this.attached.get(session) !== connection) return;
    this.attached.delete(session);
    if (this.state.sessions.get(session)?.attachment === index)
      this.sessionTracker.connectionClosed(connection);
  }

  connect(connection: ZooKeeperConnection, request: ConnectRequest): void {
    if (this.sessionTracker.isLeaderlessTooLong) return connection.refuse("no-leader", noLeader);
    // Do not wait for the next tick: the first client of a new server may set an ACL at once.
    this.requireAclFormat();
    const resumes = request.sessionId !== 0n;
    if (!resumes && this.state.sessions.size >= this.limits.sessionsMax)
      return connection.refuse(
        "session-limit",
        `the ensemble has its limit of ${this.limits.sessionsMax} sessions`,
      );
    if (!resumes || this.state.sessions.has(request.sessionId))
      return this.proposeConnect(connection, request);
    // The session has ended, or this server has yet to apply its opening, and with it its timeout.
    const barrier: MetadataEntry = { kind: "sync", ...this.tag() };
    this.append(barrier.number, encodeEntry(barrier), {
      applied: () => {
        if (!connection.isClosed) this.proposeConnect(connection, request);
      },
      lost: () => connection.end(),
    });
  }

  /**
   * A session keeps the timeout with which it was opened. Its client may rely on that timeout on another connection,
   * and resumes can be committed in any order, so even a longer timeout could later be replaced by a shorter one.
   * The rule is here, not in `MetadataState`, because servers of 0.5 apply the timeout of every connect entry.
   */
  private proposeConnect(connection: ZooKeeperConnection, request: ConnectRequest): void {
    const resumes = request.sessionId !== 0n;
    const known = resumes ? this.state.sessions.get(request.sessionId) : undefined;
    const { sessionTimeoutMin, sessionTimeoutMax } = this.limits;
    const timeout = Math.min(Math.max(request.timeOut * millisecond, sessionTimeoutMin), sessionTimeoutMax);
    const entry: ConnectEntry = {
      kind: "connect",
      ...this.tag(),
      resumes,
      session: resumes ? request.sessionId : this.newSession(),
      password: resumes ? (request.passwd ?? new Uint8Array(0)) : this.options.secret(16),
      timeoutMs: known?.timeoutMs ?? Math.floor(timeout / millisecond),
      lastZxidSeen: request.lastZxidSeen,
    };
    if (resumes)
      this.options.events?.emit(sessionEvent("proposes to take over", entry.session, { isHandOver: true }));
    this.connecting.set(entry.number, { connection, request });
    this.options.log.append(encodeEntry(entry), () => {
      this.connecting.delete(entry.number);
      connection.end();
    });
  }
  /** Like `waiting`, for connect entries. A connection has at most one. */
  private connecting = new NumberMap<{ connection: ZooKeeperConnection; request: ConnectRequest }>();

  private newSession(): bigint {
    const id = this.nextSession;
    this.nextSession = BigInt.asIntN(64, id + 1n);
    return id;
  }

  // ---- Requests

  propose(
    connection: ZooKeeperConnection,
    call: Call,
    request: Omit<RequestEntry, "kind" | "time" | "origin" | "number" | "extended">,
  ): void {
    const { session, attachment, sequence, identities, type, record } = request;
    const { origin, number } = this.tag();
    // The fields are listed because spreading an object into a literal costs more than encoding the entry.
    const entry: RequestEntry = {
      kind: "request",
      origin,
      number,
      time: this.wallMs,
      session,
      attachment,
      sequence,
      identities,
      extended: this.options.extendedTypes,
      type,
      record,
    };
    this.appendFor(connection, entry, (result, proposedAt) => {
      if (result === undefined) return connection.end();
      if (connection.isClosed) return;
      connection.extendLease(proposedAt);
      connection.applied(call, result.write, result.outcome, this.state.zxid);
    });
  }

  sync(connection: ZooKeeperConnection, passed: () => void): void {
    this.appendFor(connection, { kind: "sync", ...this.tag() }, () => {
      if (!connection.isClosed) passed();
    });
  }

  /** If the entry is lost, its outcome is unknown, so the client is disconnected. */
  private appendFor(
    connection: ZooKeeperConnection,
    entry: MetadataEntry,
    applied: (result: Result | undefined, proposedAt: Micros) => void,
  ): void {
    const { admission } = this;
    const body = encodeEntry(entry);
    admission.submit(connection, {
      bytes: body.length + requestOverheadBytes,
      timeout: Number.POSITIVE_INFINITY,
      refuse: () => connection.end(),
      start: (ticket) => {
        // The leader takes a write as a heartbeat.
        if (entry.kind === "request") connection.leaseRequestedAt = ticket.sentAt;
        this.append(entry.number, body, {
          applied: (result) => {
            admission.finish(ticket, true);
            applied(result, ticket.sentAt);
          },
          lost: () => {
            admission.finish(ticket, false);
            connection.end();
          },
        });
      },
    });
  }

  private append(number: number, body: Uint8Array, waiter: Waiter): void {
    this.waiting.set(number, waiter);
    this.options.log.append(body, () => {
      if (this.waiting.delete(number)) waiter.lost();
    });
  }

  /** Disconnects the clients with the most watches until the rest fit. Their sessions survive. */
  limitWatches(): void {
    const { watches, limits } = this;
    while (watches.count > limits.watchesMax || watches.bytes > limits.watchBytesMax) {
      const by = watches.count > limits.watchesMax ? "count" : "bytes";
      const shares = [...this.connections].map((connection) => ({
        connection,
        share: watches.of(connection)[by],
      }));
      const { connection } = shares.reduce((most, one) => (one.share > most.share ? one : most));
      connection.refuse(
        "watch-limit",
        "this server is at its limit of watches, and this client has the most",
      );
    }
  }

  hasLease(connection: ZooKeeperConnection): boolean {
    return this.sessionTracker.hasLease(connection);
  }

  measure(latency: Micros): void {
    this.latencies.add(latency);
    this.totals.latencySum += latency;
    this.totals.answered += 1;
  }

  // ---- Events from the state machine

  changed(changes: readonly Change[]): void {
    for (const change of changes) this.watches.changed(change, this.state.zxid);
    const { events } = this.options;
    if (events !== undefined) for (const change of changes) events.emit(changeEvent(change, this.state.zxid));
  }

  connected(entry: ConnectEntry, outcome: Connected, index: number): void {
    const isLocal = entry.origin === this.origin;
    if (outcome === "opened") this.sessionTracker.opened(entry, isLocal);
    if (outcome === "resumed") this.sessionTracker.resumed(entry, isLocal);
    const local = isLocal ? this.connecting.get(entry.number) : undefined;
    // Every server numbers its entries from 1.
    if (local !== undefined) this.connecting.delete(entry.number);
    const before = this.attached.get(entry.session);
    // A session has one connection at a time, across all servers.
    if (outcome === "resumed" && before !== local?.connection) before?.end();
    if (local === undefined || local.connection.isClosed) return;
    const { connection, request } = local;
    this.options.events?.emit(
      sessionEvent("handles a connect request for", entry.session, { values: { outcome, index } }),
    );
    if (outcome === "taken") return this.connect(connection, request);
    if (outcome === "ahead") {
      const zxids = `zxid 0x${entry.lastZxidSeen.toString(16)}, but the last one here is 0x${this.state.zxid.toString(16)}`;
      const cause = "it comes from another ensemble, or this one was restored. Restart the client";
      return connection.refuse("zxid-ahead", `it has seen ${zxids}: ${cause}`);
    }
    if (outcome === "expired") {
      const why = "it has expired, or the password is wrong";
      connection.report("session-expired", `refused to resume session ${sessionText(entry.session)}: ${why}`);
      return connection.attached(undefined);
    }
    const { session, password, timeoutMs } = entry;
    const attachment: Attachment = { session, password, timeoutMs, index };
    this.attached.set(session, connection);
    if (outcome === "resumed") connection.resumedAt = this.now;
    connection.attached(attachment);
  }

  ended(session: bigint, entry: MetadataEntry): void {
    this.options.events?.emit(sessionEvent(entry.kind === "expire" ? "expires" : "closes", session));
    this.sessionTracker.sessionEnded(session);
    const connection = this.attached.get(session);
    // The server that proposed the expiry reports it, so that a replay of the log does not.
    if (entry.kind === "expire" && entry.origin === this.origin) {
      const message = `session ${sessionText(session)} has expired: its client was silent for its timeout`;
      this.refused({ kind: "session-expired", host: connection?.socket.remote.host ?? "", message });
    }
    // A client that closed its own session gets its response before it is disconnected.
    const request = entry.origin === this.origin && entry.kind === "request";
    if (!request) connection?.end();
  }

  answered(entry: RequestEntry, write: Write | undefined, outcome: Outcome | undefined): void {
    if (write !== undefined) this.sessionTracker.heard(entry.session, entry);
    this.settle(entry, write === undefined || outcome === undefined ? undefined : { write, outcome });
  }

  /**
   * Disconnects all clients: their requests in flight may be in the snapshot and will get no response. They
   * reread and restore their watches when they reconnect.
   */
  restored(): void {
    const { waiting } = this;
    this.waiting = new NumberMap();
    this.connecting = new NumberMap();
    for (const connection of [...this.connections]) connection.end();
    for (const waiter of waiting.values()) waiter.lost();
  }

  passed(entry: MetadataEntry): void {
    if (entry.kind === "alive") {
      for (const session of entry.sessions) this.sessionTracker.heard(session, entry);
      for (const silence of entry.silent) this.sessionTracker.silent(silence, entry);
    }
    this.settle(entry, undefined);
  }

  private settle(entry: MetadataEntry, result: Result | undefined): void {
    if (entry.origin !== this.origin) return;
    const waiting = this.waiting.get(entry.number);
    this.waiting.delete(entry.number);
    waiting?.applied(result);
  }
}
