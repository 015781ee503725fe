import type { NodeId } from "../../../../core/base/brand.ts";
import { type Micros, millisecond, second } from "../../../../core/base/units.ts";
import {
  type Application,
  type Command,
  noOutcome,
  type Restorer,
} from "../../../../core/commitlog/application.ts";
import type { Roster } from "../../../../core/commitlog/roster.ts";
import type { Clock } from "../../../../core/io/clock.ts";
import type { AcceptedEvents, WireConnection, WireNetwork } from "../../../../core/io/wire.ts";
import type { MetadataLimits } from "../../../../core/metadata/limits.ts";
import { decodeEntry, type MetadataEntry } from "../../../../core/metadata/log-entry.ts";
import type { MetadataLog } from "../../../../core/metadata/server.ts";
import type { MetadataState } from "../../../../core/metadata/state.ts";
import type { Group } from "../../../../core/node/group.ts";
import { providedAclFormatVersion } from "../../../../core/storage/format/format.ts";
import { ModelConfig } from "../model/config.ts";
import type { ServerView } from "../model/connection.ts";
import { sessionName } from "../model/requests.ts";
import { initialState, type ModelCommand, type ModelState } from "../model/state.ts";
import { type ClientProfile, MetadataConnectionMonitor } from "./connection-monitor.ts";
import type { MetadataHistory } from "./history.ts";
import { inSmallChunks } from "./small-chunks.ts";
import { stateDifference } from "./state-difference.ts";
import type { Fail } from "./violations.ts";

/** Each entry is followed by a comparison of what it changed, and every so many by one of the whole state. */
const entriesPerComparison = 64;

/** Short moments at which a client's request is most likely to expose a bug. */
export interface Cues {
  /** The leader will look for silent sessions after this time. */
  expiryCheckIn(span: Micros): void;
  /** The server knows a leader, but does not count towards the quorum. */
  recovering(serverId: number): void;
  /** The server is between two steps of restoring a snapshot. */
  restoring(node: NodeId): void;
}

export interface ServerMonitorOptions {
  readonly cues: Cues;
  readonly node: NodeId;
  readonly serverId: number;
  readonly isStandalone: boolean;
  /** The nodes that must not vote, unless they have been configured as participants. */
  readonly observers: ReadonlySet<string>;
  wasParticipant(node: NodeId): boolean;
  readonly clock: Clock;
  readonly limits: MetadataLimits;
  readonly hasTtl: boolean;
  readonly authentication: ServerView["authentication"];
  /** Until then, the group acts as if one member ran an older version. */
  readonly upgradeAt: Micros;
  drawNonce(): Uint8Array;
  readonly words: ReadonlySet<string>;
  readonly history: MetadataHistory;
  readonly fail: Fail;
  now(): Micros;
  profileOf(host: string): ClientProfile;
}

/** Observes one server process at its ports: its sockets, the entries that it proposes, and those that it applies. */
export class ServerMonitor implements ServerView {
  readonly node: NodeId;
  readonly clock: Clock;
  readonly limits: MetadataLimits;
  readonly hasTtl: boolean;
  readonly words: ReadonlySet<string>;
  readonly history: MetadataHistory;
  readonly fail: Fail;
  readonly connections: Set<MetadataConnectionMonitor> = new Set();
  readonly config: ModelConfig = new ModelConfig();
  /** When the server last reported a refusal of each address. */
  readonly refusedAt: Map<string, Micros> = new Map();
  /** The model at the entry that this server applied last. */
  state: ModelState = initialState;
  /** The node's Raft group, once it has started. */
  group: () => Group | undefined = () => undefined;
  leads: () => boolean = () => false;
  /** The leader that this node knows, and since when it has also been a healthy member. */
  leader = "";
  stableSince: Micros = Number.POSITIVE_INFINITY;
  /** Frames of all connections. */
  received = 0;
  sent = 0;
  /** Whether a socket has ever refused a frame. */
  hasBlocked = false;
  private readonly options: ServerMonitorOptions;
  private readonly requesters = new Map<ModelCommand, MetadataConnectionMonitor>();
  /** The requests that wait for admission, by the number of their entry. */
  private readonly deferred = new Map<
    number,
    { connection: MetadataConnectionMonitor; command: ModelCommand }
  >();
  /** The server numbers its entries consecutively, when it creates them. */
  private lastNumber = 0;
  /** The latest term in which this server relied on its own leadership for a lease. */
  private confirmedTerm = 0;
  private machine: MetadataState | undefined;
  /** The connection for which the server is working. */
  private current: MetadataConnectionMonitor | undefined;
  /** By the server's clock. */
  private leaderlessAt = Number.POSITIVE_INFINITY;
  private isStopping = false;
  private timerSteps = 0;
  /** By the server's clock: when it last found that it did not lead. */
  private followedAt = Number.NEGATIVE_INFINITY;
  private followedState = initialState;
  /** By the server's clock: when it last had a connection of each session. */
  private readonly servedAt = new Map<bigint, Micros>();

  constructor(options: ServerMonitorOptions) {
    this.options = options;
    this.node = options.node;
    this.clock = options.clock;
    this.limits = options.limits;
    this.hasTtl = options.hasTtl;
    this.words = options.words;
    this.history = options.history;
    this.fail = options.fail;
  }

  now(): Micros {
    return this.options.now();
  }

  get authentication(): ServerView["authentication"] {
    return this.options.authentication;
  }

  get isUpgraded(): boolean {
    return this.requireFormat(providedAclFormatVersion);
  }

  private requireFormat(version: number): boolean {
    return this.now() >= this.options.upgradeAt && this.group()?.requireFormat(version) === true;
  }

  drawNonce(): Uint8Array {
    return this.options.drawNonce();
  }

  get wallMs(): number {
    return Math.floor(this.clock.wall() / millisecond);
  }

  get isServing(): boolean {
    const group = this.group();
    return group !== undefined && group.leader !== "" && group.status().standing === "member";
  }

  get mode(): string {
    if (this.options.isStandalone) return "standalone";
    if (this.group()?.leader === this.node) return "leader";
    return this.config.members.some(({ node, isVoter }) => node === this.node && isVoter)
      ? "follower"
      : "observer";
  }

  get isObserver(): boolean {
    return this.options.observers.has(this.node);
  }

  observeRoster(roster: Roster): Roster {
    const { isStandalone, observers } = this.options;
    for (const { node, isVoter } of roster.members)
      if (isVoter && observers.has(node) && !this.options.wasParticipant(node))
        this.fail("metadata-state", [], `on ${this.node}, the observer ${node} has a vote`);
    if (this.config.follow(roster, this.state.zxid, isStandalone))
      for (const { model } of this.connections) model.configChanged();
    return roster;
  }

  /** Whether the server has had no leader for so long that it must turn clients away. */
  get isLeaderless(): boolean {
    return this.clock.monotonic() > this.leaderlessAt;
  }

  /** Runs one event of the server, and checks what it has left undone. */
  turn(connection: MetadataConnectionMonitor | undefined, handle: () => void): void {
    this.current = connection;
    handle();
    this.current = undefined;
    if (connection?.proposal !== undefined) this.defer(connection, connection.proposal);
    for (const open of this.connections) open.checkTurn();
  }

  /** A request may wait for admission, but only behind others. */
  private defer(connection: MetadataConnectionMonitor, command: ModelCommand): void {
    connection.proposal = undefined;
    for (const [number, waiting] of this.deferred)
      if (!this.connections.has(waiting.connection)) this.deferred.delete(number);
    if (this.requesters.size + this.deferred.size === 0)
      connection.fail("metadata-responses", [], `did not append a ${command.kind} to the log`);
    this.deferred.set(++this.lastNumber, { connection, command });
  }

  draining(): void {
    for (const connection of this.connections) connection.drainedFrom = this.clock.monotonic();
  }

  stopping(): void {
    for (const connection of this.connections) {
      const { drainedFrom = Number.NEGATIVE_INFINITY, model } = connection;
      if (model.calls.length > 0 && this.clock.monotonic() < drainedFrom + second)
        connection.fail("metadata-connections", [], "stops without waiting for a request in flight");
    }
    this.isStopping = true;
    this.closeAll("the server is stopping");
  }

  private closeAll(reason: string): void {
    for (const { model } of this.connections) model.mustClose = reason;
  }

  limitWatches(): void {
    for (;;) {
      const open = [...this.connections]
        .map(({ model }) => model)
        .filter(({ mustClose }) => mustClose === undefined);
      const count = open.reduce((sum, { watches }) => sum + watches.count, 0);
      const by = count > this.limits.watchesMax ? "count" : "bytes";
      const shares = open.map(({ watches }) => watches[by]);
      if (by === "bytes" && shares.reduce((sum, share) => sum + share, 0) <= this.limits.watchBytesMax)
        return;
      const largest = open[shares.indexOf(Math.max(...shares))];
      if (largest !== undefined) largest.mustClose = "it has the most watches of a server at its limit";
    }
  }

  // ---- Sockets

  wrapWire(wire: WireNetwork): WireNetwork {
    return {
      connect: (address, protocol, events) => wire.connect(address, protocol, events),
      listen: (options, accept, done) => wire.listen(options, (socket) => this.accept(socket, accept), done),
    };
  }

  private accept(
    socket: WireConnection,
    accept: (socket: WireConnection) => AcceptedEvents | undefined,
  ): AcceptedEvents | undefined {
    const { host } = socket.remote;
    const { connectionsMax, connectionsPerAddressMax } = this.limits;
    const same = [...this.connections].filter((other) => other.host === host).length;
    const isFull =
      this.connections.size >= connectionsMax ||
      (connectionsPerAddressMax > 0 && same >= connectionsPerAddressMax);
    const connection = new MetadataConnectionMonitor(this, socket, this.options.profileOf(host));
    const events = accept(connection.socket);
    if ((events === undefined) !== (isFull || this.isStopping)) {
      const counts = `${this.connections.size} are open, ${same} from its address`;
      connection.fail(
        "metadata-connections",
        [],
        `wrongly ${events === undefined ? "refused" : "accepted"} a connection while ${counts}`,
      );
    }
    if (events !== undefined) this.connections.add(connection);
    else if (!this.isStopping) connection.checkReported("it is refused");
    return events && connection.wrap(events);
  }

  // ---- Proposals

  wrapLog(log: MetadataLog): MetadataLog {
    this.leaderlessAt = this.clock.monotonic() + this.limits.firstLeaderMax;
    this.leads = () => log.leads;
    const observeLeader = (): void => this.observeLeader();
    const observeConfirmation = (): void => {
      if (log.confirmedAt > Number.NEGATIVE_INFINITY) this.confirmedTerm = log.term;
    };
    return {
      get leads() {
        return log.leads;
      },
      get term() {
        return log.term;
      },
      get confirmedAt() {
        observeConfirmation();
        return log.confirmedAt;
      },
      get isMember() {
        return log.isMember;
      },
      get hasLeader() {
        observeLeader();
        return log.hasLeader;
      },
      ageOf: (zxid) => log.ageOf(zxid),
      pendingCommands: () => log.pendingCommands(),
      requireFormat: (version) => this.requireFormat(version),
      propose: (body) => {
        const entry = decodeEntry(body);
        this.lastNumber = Math.max(this.lastNumber, entry?.number ?? 0);
        for (const connection of this.connections)
          connection.mayClose ||=
            entry?.kind === "expire" && entry.sessions.includes(connection.model.session);
        if (entry?.kind === "expire") for (const session of entry.sessions) this.checkFullTimeout(session);
        log.propose(body);
      },
      append: (body, failed) => {
        const lost = this.proposed(decodeEntry(body), log);
        log.append(body, () => {
          lost();
          failed();
        });
      },
    };
  }

  /** A new leader restarts the timeout of every session that it inherits and does not serve itself. */
  private checkFullTimeout(session: bigint): void {
    const { timeoutMs = 0 } = this.followedState.sessions.get(session) ?? {};
    const ledMs = Math.ceil((this.clock.monotonic() - this.followedAt) / millisecond);
    if (ledMs >= timeoutMs || (this.servedAt.get(session) ?? 0) >= this.followedAt) return;
    this.fail(
      "sessions-last",
      [sessionName(session)],
      `${this.node} proposes its expiry: expected ${timeoutMs} ms as the leader first, but it has led for ${ledMs} ms`,
    );
  }

  /** Samples the leader at the same moments as the server's timer does. */
  private observeLeader(): void {
    if (this.current !== undefined) return;
    const leader = this.group()?.leader ?? "";
    if (leader !== "") this.leaderlessAt = this.clock.monotonic() + this.limits.leaderlessMax;
    else if (this.isLeaderless)
      for (const { model } of this.connections)
        if (model.phase !== "new") model.mustClose = "the server has had no leader for too long";
    if (!this.isServing) this.stableSince = Number.POSITIVE_INFINITY;
    else if (leader !== this.leader || this.stableSince > this.now()) this.stableSince = this.now();
    this.leader = leader;
    if (leader !== this.node) [this.followedAt, this.followedState] = [this.clock.monotonic(), this.state];
    for (const { model } of this.connections) this.servedAt.set(model.session, this.clock.monotonic());
    const { cues, serverId } = this.options;
    this.timerSteps += 1;
    if (leader === this.node && this.timerSteps % 4 === 3) cues.expiryCheckIn(this.limits.tick / 4);
    if (leader !== "" && this.stableSince > this.now()) cues.recovering(serverId);
    for (const { model, isHandshakeOverdue } of this.connections)
      if (isHandshakeOverdue) model.mustClose = "its handshake has timed out";
  }

  /** @returns what to do if the entry is lost. */
  private proposed(entry: MetadataEntry | undefined, log: MetadataLog): () => void {
    const number = entry?.number ?? 0;
    const waiting = this.deferred.get(number);
    const connection = waiting?.connection ?? this.current;
    this.deferred.delete(number);
    this.lastNumber = Math.max(this.lastNumber, number);
    if (entry === undefined || entry.kind === "alive" || connection === undefined) return () => undefined;
    const command = waiting?.command ?? this.commandOf(entry, connection);
    if (waiting === undefined) connection.proposal = undefined;
    if (command === undefined) {
      connection.fail(
        "metadata-responses",
        [],
        `appended a ${entry.kind} to the log that it should have refused`,
      );
      return () => undefined;
    }
    const { leads, term } = log;
    this.history.proposed(entry, command, () => leads && log.leads && log.term === term);
    this.requesters.set(command, connection);
    return () => {
      this.history.failed(entry);
      connection.mayClose = true;
      if (this.requesters.delete(command)) connection.model.mustClose = "one of its entries may be lost";
    };
  }

  private commandOf(entry: MetadataEntry, connection: MetadataConnectionMonitor): ModelCommand | undefined {
    if (entry.kind === "connect") return this.connectCommand(entry, connection);
    const { phase, handshake } = connection.model;
    // A server syncs before it resumes a session that it does not know.
    if (entry.kind === "sync" && phase === "connecting" && handshake?.resumes === true)
      return this.state.sessions.has(handshake.session) ? undefined : { kind: "sync" };
    return connection.proposal;
  }

  private connectCommand(
    entry: MetadataEntry & { kind: "connect" },
    { model: { handshake } }: MetadataConnectionMonitor,
  ): ModelCommand | undefined {
    const { origin, session, password } = entry;
    if (handshake === undefined || handshake.resumes) return handshake && { ...handshake, origin };
    if (
      session >> 56n !== BigInt(this.options.serverId) ||
      password.length !== 16 ||
      new Set(password).size < 4
    )
      this.fail(
        "metadata-state",
        [sessionName(session)],
        `${this.node} chose an id without its server id, or a weak password`,
      );
    return { ...handshake, origin, session, password };
  }

  // ---- The state machine

  wrapState(machine: MetadataState): Application {
    this.machine = machine;
    return {
      apply: (command) => this.apply(machine, command),
      whyNotAppendable: (body) => machine.whyNotAppendable(body),
      agePosition: () => machine.agePosition(),
      // A few entries, so that a backlog is applied over several turns.
      turnBytesMax: 1_024,
      snapshot: () => inSmallChunks(machine.snapshot()),
      restore: () => this.fail("metadata-snapshots", [], `${this.node} restores a snapshot in one step`),
      restorer: () => {
        const restorer = machine.restorer();
        return {
          add: (chunk) => {
            restorer.add(chunk);
            // Clients still read the state, and entries are still applied to it.
            this.compare([]);
            this.options.cues.restoring(this.node);
          },
          install: () => this.install(machine, restorer),
        };
      },
    };
  }

  private install(machine: MetadataState, restorer: Restorer): void {
    this.closeAll("a snapshot has replaced the state");
    this.turn(undefined, () => restorer.install());
    const state = this.history.stateAt(machine.index);
    const fail = (text: string): void =>
      this.fail("metadata-snapshots", [], `${this.node} restored a snapshot at ${machine.index}, ${text}`);
    if (state === undefined) fail("which is not an entry");
    else if (state.index < this.state.index) fail(`although it had applied entry ${this.state.index}`);
    this.state = state ?? this.state;
    this.compare();
  }

  private apply(machine: MetadataState, command: Command): Uint8Array {
    const { index, term, body } = command;
    if (term < this.confirmedTerm)
      this.fail(
        "sessions-last",
        [],
        `${this.node} extended leases as the leader of term ${this.confirmedTerm} before it applied entry ${index} of term ${term}, which could have expired a session`,
      );
    if (body[0] === 0x5a && body[1] === 0x4b && body.length > 2 && body[2] !== 1) {
      this.fail("metadata-state", [], `entry ${index} has an unknown version, and stops every server`);
      return noOutcome;
    }
    const step = this.history.stepAt(command);
    if (step.before !== this.state)
      this.fail("metadata-state", [], `${this.node} applies entry ${index} after entry ${this.state.index}`);
    this.state = step.after;
    const requester = this.requesters.get(step.command);
    this.requesters.delete(step.command);
    for (const { model } of this.connections) model.observe(step);
    if (requester !== undefined && this.connections.has(requester)) requester.model.complete(step);
    this.turn(requester, () => machine.apply(command));
    const changed = [...pathsOf(step.command), ...step.triggers.map(({ path }) => path)];
    this.compare(index % entriesPerComparison === 0 ? undefined : changed);
    return noOutcome;
  }

  /** Compares the server's state with the model. @param paths by default, all. */
  compare(paths?: readonly string[]): void {
    const found = this.machine && stateDifference(this.machine, this.state, paths);
    if (found !== undefined)
      this.fail(
        "metadata-state",
        found.about,
        `on ${this.node}, after entry ${this.state.index}, ${found.text}`,
      );
  }
}

/** The znodes that a command names, whether or not the model changes them. */
function pathsOf(command: ModelCommand): readonly string[] {
  if (command.kind === "sweep") return command.paths;
  return command.kind === "write" && "path" in command.request ? [command.request.path ?? "/"] : [];
}
