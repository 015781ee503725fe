import type { NodeId } from "../base/brand.ts";
import type { LogError } from "../base/errors.ts";
import { NumberMap } from "../base/number-map.ts";
import { kibibyte, type Micros, millisecond, second } from "../base/units.ts";
import {
  type ClientRequest,
  type ClientResponse,
  clientVersion,
  type Fault,
  type ServerHello,
  type ServerLimits,
} from "../commitlog/protocol.ts";
import type { Backoff } from "../io/backoff.ts";
import type { Address } from "../io/network.ts";
import type { ClientConfig, ClientPeer } from "./client-config.ts";
import type { Turn } from "./client-event.ts";

/** Waits for the response to a request. Exactly one of the two methods is called, once. */
export interface Waiter {
  onResponse(response: ClientResponse, link: NodeLink, turn: Turn): void;
  /** The connection was lost, and the node may or may not have processed the request. */
  lost(link: NodeLink, turn: Turn): void;
}

interface Outstanding {
  readonly id: number;
  readonly waiter: Waiter;
  /** The size of a large request; otherwise 0. */
  readonly bytes: number;
  /** Whether the response may be large. */
  readonly large: boolean;
  readonly isWaitingQuery: boolean;
  /** Whether the response waits for a sync. */
  readonly isWrite: boolean;
  readonly sentAt: Micros;
  /** Its sequence number on the link. */
  readonly order: number;
  /** Added to the request timeout. */
  readonly extra: Micros;
}

/** When a request was answered. */
interface ResponseTime {
  readonly order: number;
  readonly at: Micros;
}

/** What the links of a client share. */
export interface SharedLinkState {
  /** Counters for connection and request ids, which are unique within the client. */
  connection: number;
  request: number;
  /**
   * The expected cluster: the configured one, or the first that had a leader or served log data. Indexes and
   * sessions are meaningless in any other. A handshake alone does not pin it, because the node may be left
   * over from another cluster.
   */
  cluster: string;
  /** How long the latest write took, or had waited when it timed out. */
  writeTime: Micros;
}

/** Responses that refer to positions in a log. */
const logResponseTypes: ReadonlySet<ClientResponse["type"]> = new Set([
  "session-opened",
  "appended",
  "entry",
  "entries",
  "read-index-confirmed",
  "query-answered",
  "query-expired",
]);

/** Requests whose response may be large. */
const readTypes: ReadonlySet<ClientRequest["type"]> = new Set(["tail", "get", "query", "waiting-query"]);

/** How many response times are kept. A request that more responses have overtaken is not merely queued. */
const responseTimesMax = 16;
/**
 * A frame beyond this size may take longer to send than a response takes, and it delays the requests after
 * it.
 */
const largeFrameBytes = 64 * kibibyte;
/** On a busy connection, some frame is always incomplete. Only one that takes this long explains a missing response. */
const slowFrameTime: Micros = 100 * millisecond;
/** Assumes a slow link of 8 Mbit/s. */
const microsPerSlowByte = 1;
/** A large append passes the leader's link once, and again for each follower. Pings detect a dead node sooner. */
const transfersPerRequestMax = 5;
/** The most times that the timeouts of a slow link are doubled. */
const timeoutDoublingsMax = 4;
/** A timeout this soon after the handshake suggests a slow link rather than a dead node. */
const slowLinkWindow: Micros = 20 * second;
/** Data still draining from a slow link may cause this many handshake timeouts in a row. */
const handshakeTimeoutsMax = 3;
/** For each such period that a connection lasts, one doubling of the timeouts is undone. */
const steadyAfter: Micros = 60 * second;

/** A write may take this many times as long as the previous one, up to `writeTimeoutsMax` request timeouts. */
const writeTimeFactor = 3;
const writeTimeoutsMax = 5;
/** A ping to a distant or starved node may take twice as long as a recent one, up to this limit. */
const measuredPingTimeoutMax: Micros = 2 * second;
const roundTripMemory: Micros = 10 * second;

function largeBytesOf(request: Unnumbered<ClientRequest>): number {
  if (request.type !== "append") return 0;
  const bytes = request.bodies.reduce((sum, body) => sum + body.length, 0);
  return bytes > largeFrameBytes ? bytes : 0;
}

export type LinkState = "down" | "connecting" | "ready";

/** A request without its id, which the link assigns. */
export type Unnumbered<T> = T extends unknown ? Omit<T, "requestId"> : never;

/** The client's connection to one node: its in-flight requests, and failure detection. */
export class NodeLink {
  /** The configured peer or, while connected, the node found at its address, which may lead to several. */
  peer: ClientPeer;
  private configured: ClientPeer;
  /** The address that the group reports for the node, if it differs. */
  private alternateAddress: Address | undefined;
  private readonly config: ClientConfig;
  private readonly shared: SharedLinkState;
  private readonly backoff: Backoff;
  state: LinkState = "down";
  /**
   * The number of the live connection; 0 if there is none. Events from other connections are stale and
   * ignored.
   */
  connection = 0;
  /** The earliest time to reconnect. */
  retryAt: Micros = 0;
  /** The node's limits, known after the handshake. */
  limits: ServerLimits | undefined = undefined;
  /** Why the last connection failed, for the message of a call that times out. */
  lastError: LogError | undefined = undefined;
  /** The group's nodes, as this node last listed them. */
  listedNodes: readonly ClientPeer[] = [];
  private outstanding = new NumberMap<Outstanding>();
  private sent = 0;
  /** The latest responses, in ascending order of both time and request. */
  private readonly responseTimes: ResponseTime[] = [];
  /** A lower bound of the time at which a response is overdue. */
  private dueAt: Micros = Number.POSITIVE_INFINITY;
  private heardAt: Micros = 0;
  /** When a part of a slow frame last arrived, at either end. All other requests or responses are behind such a frame. */
  receivingAt: Micros = Number.NEGATIVE_INFINITY;
  /** When a response that may be large last arrived, except for a tail's or a waiting query's. */
  private readAt: Micros = Number.NEGATIVE_INFINITY;
  /** Since when something is outstanding; Infinity while nothing is. */
  private busySince: Micros = Number.POSITIVE_INFINITY;
  private pingedAt: Micros = -1;
  /** The longest recent wait for the response to a ping. */
  private roundTrip: { readonly span: Micros; readonly at: Micros } = { span: 0, at: 0 };
  private readyAt: Micros = 0;
  /** The cluster that the node reported in the handshake. */
  cluster = "";
  private steadySince: Micros = 0;
  /**
   * How often a connection timed out during a large transfer. The link may just be slow, and need more time.
   */
  private timeoutDoublings = 0;
  private connectBy: Micros = 0;
  /** What `connectBy` would be without a slow lookup. */
  private expectedBy: Micros = 0;
  /** Consecutive handshakes that timed out. */
  private handshakeTimeouts = 0;

  constructor(peer: ClientPeer, config: ClientConfig, shared: SharedLinkState, backoff: Backoff) {
    this.peer = peer;
    this.configured = peer;
    this.config = config;
    this.shared = shared;
    this.backoff = backoff;
  }

  /** Connects, unless already connected, connecting or backing off. */
  ensureConnected(turn: Turn): void {
    if (this.state !== "down" || turn.now < this.retryAt) return;
    this.state = "connecting";
    this.shared.connection += 1;
    this.connection = this.shared.connection;
    this.connectBy = turn.now + this.connectTimeout;
    this.expectedBy = this.connectBy;
    turn.out.push({ type: "connect", connection: this.connection, address: this.peer.address });
  }

  /** Over a long distance or TLS, the four round trips to a handshake may exceed a timeout that is tuned to detect dead nodes. */
  private get connectTimeout(): Micros {
    return this.config.connectTimeout * (this.handshakeTimeouts > 0 ? 2 : 1);
  }

  /** The node's name is still being resolved, or a frame is still arriving. Neither counts against the node. */
  progress(now: Micros): void {
    if (this.state === "connecting") this.connectBy = now + this.connectTimeout;
    else if (now - this.heardAt >= slowFrameTime) this.receivingAt = now;
  }

  /** When data last arrived that the response to a read may have been waiting for. */
  get dataAt(): Micros {
    return Math.max(this.receivingAt, this.readAt);
  }

  /** Whether a slow lookup has delayed the handshake. Calls then try other nodes while it continues. */
  isDelayed(now: Micros): boolean {
    return this.state === "connecting" && now > this.expectedBy;
  }

  /** @param node the authenticated identity of the other end. Its hello must match. */
  opened(turn: Turn, node?: NodeId): void {
    if (this.peer.node === "" && node !== undefined) this.peer = { node, address: this.peer.address };
    const { group, name, token } = this.config;
    const { cluster } = this.shared;
    // The hello is timed like a ping.
    this.pingedAt = turn.now;
    const hello = { type: "client-hello", group, cluster, name, token } as const;
    this.sendRequest({ ...hello, versionLow: clientVersion, versionHigh: clientVersion }, turn);
  }

  /**
   * Sends a request on a ready link, and reports the result to `waiter`. `extra` is added to the request
   * timeout.
   * @returns its id.
   */
  request(request: Unnumbered<ClientRequest>, waiter: Waiter, turn: Turn, extra: Micros = 0): number {
    const id = this.sendRequest(request, turn);
    if (this.outstanding.size === 0) this.busySince = turn.now;
    const large = readTypes.has(request.type);
    const isWrite = request.type === "append" || request.type === "open-session";
    this.sent += 1;
    const sentAt = turn.now;
    this.outstanding.set(id, {
      id,
      waiter,
      bytes: largeBytesOf(request),
      large,
      isWaitingQuery: request.type === "waiting-query",
      sentAt,
      order: this.sent,
      isWrite,
      extra: isWrite ? Math.max(extra, this.slowWriteAllowance()) : extra,
    });
    this.dueAt = Math.min(this.dueAt, sentAt + this.config.requestTimeout + extra);
    return id;
  }

  /** Makes the node give up a waiting query, which would otherwise take a wake-up from another client's. */
  cancelQuery(requestId: number, turn: Turn): void {
    if (this.outstanding.get(requestId) === undefined) return;
    turn.out.push({
      type: "send",
      connection: this.connection,
      request: { type: "cancel-query", requestId },
    });
  }

  /** What slow disks add to the request timeout. A dead node is still detected by pings, which need no sync. */
  private slowWriteAllowance(): Micros {
    const { requestTimeout } = this.config;
    return (
      Math.min(writeTimeFactor * this.shared.writeTime, writeTimeoutsMax * requestTimeout) - requestTimeout
    );
  }

  private sendRequest(request: Unnumbered<ClientRequest>, turn: Turn): number {
    const id = this.shared.request;
    this.shared.request = id === 0xffff_ffff ? 1 : id + 1;
    const numbered = { requestId: id, ...request } as ClientRequest;
    turn.out.push({ type: "send", connection: this.connection, request: numbered });
    return id;
  }

  /** @returns the frame if it is the response to the handshake: a hello or a fault. */
  frame(response: ClientResponse, turn: Turn): ClientResponse | undefined {
    this.heardAt = turn.now;
    if (this.pingedAt >= 0) this.recordRoundTrip(turn.now - this.pingedAt, turn.now);
    this.pingedAt = -1;
    if (this.timeoutDoublings > 0 && turn.now - this.steadySince > steadyAfter) {
      this.timeoutDoublings -= 1;
      this.steadySince = turn.now;
    }
    if (this.state === "connecting") return response;
    // The node repeats its hello once it has joined a cluster.
    if (response.type === "server-hello" && this.cluster === "") this.cluster = response.cluster;
    if (response.type === "pong" && response.requestId === 0) this.receivingAt = turn.now;
    if (response.type === "fault" && response.requestId === 0 && response.code === "malformed-frame")
      this.refuseWaitingQueries(response, turn);
    const found = this.outstanding.get(response.requestId);
    if (found === undefined) return undefined;
    this.outstanding.delete(response.requestId);
    this.recordResponse(found.order, turn.now);
    if (response.type === "entry" || (response.type === "query-answered" && !found.isWaitingQuery))
      this.readAt = turn.now;
    if (found.isWrite && response.type !== "fault") this.shared.writeTime = turn.now - found.sentAt;
    if (this.outstanding.size === 0) {
      this.dueAt = Number.POSITIVE_INFINITY;
      this.busySince = Number.POSITIVE_INFINITY;
    }
    // The node is working, so reset the backoff.
    this.backoff.reset();
    if (logResponseTypes.has(response.type)) this.pinCluster();
    found.waiter.onResponse(response, this, turn);
    return undefined;
  }

  /**
   * The node could not decode a request, and closes the connection. The previous release does that for a waiting query,
   * so a retry would only break the connection again.
   */
  private refuseWaitingQueries(fault: Fault, turn: Turn): void {
    const message = `${this.peer.node} runs a release before 0.6, whose queries cannot wait: upgrade every node first`;
    for (const { id, waiter, isWaitingQuery } of [...this.outstanding.values()]) {
      if (!isWaitingQuery) continue;
      this.outstanding.delete(id);
      waiter.onResponse({ ...fault, code: "wrong-version", retry: "never", message }, this, turn);
    }
  }

  onHandshake(
    { node, limits, cluster, leader }: Pick<ServerHello, "node" | "limits" | "cluster" | "leader">,
    now: Micros,
  ): void {
    if (this.peer.node === "") this.peer = { node, address: this.peer.address };
    this.state = "ready";
    this.readyAt = now;
    this.steadySince = now;
    this.handshakeTimeouts = 0;
    this.limits = limits;
    this.cluster = cluster;
    if (leader !== "") this.pinCluster();
    this.lastError = undefined;
  }

  /** Adopts this node's cluster as the expected one, unless one is already set. */
  private pinCluster(): void {
    if (this.shared.cluster === "") this.shared.cluster = this.cluster;
  }

  /** The host did not resolve: try the other interpretation of the address next. */
  noHost(): void {
    const { otherwise, ...tried } = this.configured;
    if (otherwise === undefined) return;
    this.configured = { ...otherwise, otherwise: tried };
    this.peer = this.configured;
  }

  /**
   * Records the address that the group reports. It is tried if the configured one fails, because the node may
   * have moved.
   */
  setAlternateAddress(address: Address): void {
    if (address !== this.configured.address) this.alternateAddress = address;
  }

  /** Whether the connection may lead to another node each time. */
  get isOpenToAny(): boolean {
    return this.configured.node === "";
  }

  /**
   * Drops the connection, on our initiative (`disconnect`) or because it closed. All in-flight requests are
   * lost.
   */
  drop(turn: Turn, error: LogError, disconnect: boolean): void {
    if (this.state === "down") return;
    // An unreachable node was dead, not slow.
    if (this.state === "connecting" && (!disconnect || this.handshakeTimeouts > handshakeTimeoutsMax))
      this.timeoutDoublings = 0;
    if (disconnect) turn.out.push({ type: "disconnect", connection: this.connection });
    if (this.state === "connecting" && this.alternateAddress !== undefined) {
      const { address } = this.configured;
      this.configured = { ...this.configured, address: this.alternateAddress };
      this.alternateAddress = address;
    }
    this.state = "down";
    this.peer = this.configured;
    this.connection = 0;
    this.lastError = error;
    this.retryAt = turn.now + this.backoff.next();
    this.pingedAt = -1;
    this.responseTimes.length = 0;
    this.dueAt = Number.POSITIVE_INFINITY;
    const lost = this.outstanding;
    this.outstanding = new NumberMap();
    this.busySince = Number.POSITIVE_INFINITY;
    for (const { waiter } of lost.values()) waiter.lost(this, turn);
  }

  /** When to call `checkLiveness` next; Infinity for never. */
  deadline(): Micros {
    if (this.state === "down") return Number.POSITIVE_INFINITY;
    if (this.state === "connecting") return this.connectBy;
    return Math.min(this.dueAt, this.pingedAt < 0 ? this.pingAt() : this.pingDeadline());
  }

  /** When a ping times out. It queues behind earlier requests, and its response behind other responses. */
  private pingDeadline(): Micros {
    const { span, at } = this.roundTrip;
    const measured = this.pingedAt - at < roundTripMemory ? Math.min(2 * span, measuredPingTimeoutMax) : 0;
    return (
      Math.max(this.pingedAt, this.receivingAt) +
      Math.max(measured, this.scaledTimeout(this.config.keepaliveTimeout)) +
      this.sendingTime()
    );
  }

  private recordRoundTrip(span: Micros, at: Micros): void {
    if (span >= this.roundTrip.span || at - this.roundTrip.at >= roundTripMemory / 2)
      this.roundTrip = { span, at };
  }

  /**
   * How long a large frame in transit may keep the link silent. Only the largest counts, as each gets its own
   * response.
   */
  private sendingTime(): Micros {
    let largest = 0;
    for (const { bytes } of this.outstanding.values()) largest = Math.max(largest, bytes);
    return largest * microsPerSlowByte;
  }

  /**
   * A request's timeout restarts when an earlier request is answered, because it was queued behind that one.
   */
  private recordResponse(order: number, at: Micros): void {
    const { responseTimes } = this;
    while ((responseTimes[responseTimes.length - 1]?.order ?? 0) > order) responseTimes.pop();
    responseTimes.push({ order, at });
    if (responseTimes.length > responseTimesMax) responseTimes.shift();
  }

  private waitsSince({ order, sentAt }: Outstanding): Micros {
    const before = this.responseTimes.filter((answer) => answer.order < order).pop();
    return Math.max(sentAt, before?.at ?? 0, this.receivingAt);
  }

  /**
   * When a response is overdue or must be checked again. A slow link is silent while a large response is in
   * transit.
   */
  private nextDue(now: Micros): Micros {
    const { requestTimeout, keepaliveBusyInterval } = this.config;
    const usual = requestTimeout + transfersPerRequestMax * this.sendingTime();
    const scaledTimeout = this.scaledTimeout(requestTimeout) - requestTimeout;
    let next = Number.POSITIVE_INFINITY;
    for (const one of this.outstanding.values()) {
      const dueAt = this.waitsSince(one) + one.extra + usual;
      const latestAt = dueAt + scaledTimeout;
      if (now >= latestAt || (now >= dueAt && !this.isQuiet(now))) return now;
      next = Math.min(next, now < dueAt ? dueAt : Math.min(latestAt, now + keepaliveBusyInterval));
    }
    return next;
  }

  /** Nothing has arrived for as long as a ping and its response usually take. */
  private isQuiet(now: Micros): boolean {
    const { keepaliveBusyInterval, keepaliveTimeout } = this.config;
    return now - this.heardAt >= keepaliveBusyInterval + keepaliveTimeout;
  }

  /**
   * A timeout soon after the handshake, during a large transfer, may just mean a slow link. If so, doubles
   * the timeouts.
   */
  private onTimeout(why: string, now: Micros): string {
    const hasLargeTransfer = [...this.outstanding.values()].some(({ large, bytes }) => large || bytes > 0);
    if (hasLargeTransfer && this.isQuiet(now) && now - this.readyAt < slowLinkWindow)
      this.timeoutDoublings = Math.min(this.timeoutDoublings + 1, timeoutDoublingsMax);
    // The node answers pings, so the retry of a write may just need more time.
    const write = [...this.outstanding.values()].find(({ isWrite }) => isWrite);
    if (write !== undefined && !this.isQuiet(now)) this.shared.writeTime = now - write.sentAt;
    return why;
  }

  /** Scales a timeout for a slow link. */
  private scaledTimeout(time: Micros): Micros {
    return time * (1 << this.timeoutDoublings);
  }

  /** When to ping an idle connection: sooner while a response is pending. */
  private pingAt(): Micros {
    const { keepaliveInterval, keepaliveBusyInterval } = this.config;
    const busy = Math.max(this.heardAt, this.busySince) + keepaliveBusyInterval;
    return Math.min(this.heardAt + keepaliveInterval, busy);
  }

  /** Pings an idle connection. @returns why the node is considered dead; undefined if it is not. */
  checkLiveness(turn: Turn): string | undefined {
    if (this.state === "down") return undefined;
    if (this.state === "connecting") {
      if (turn.now < this.connectBy) return undefined;
      this.handshakeTimeouts += 1;
      return "the handshake timed out";
    }
    if (turn.now >= this.dueAt) {
      this.dueAt = this.nextDue(turn.now);
      if (turn.now >= this.dueAt) return this.onTimeout("a request timed out", turn.now);
    }
    if (this.pingedAt >= 0) {
      return turn.now >= this.pingDeadline() ? this.onTimeout("a ping timed out", turn.now) : undefined;
    }
    if (turn.now >= this.pingAt()) {
      this.pingedAt = turn.now;
      this.sendRequest({ type: "ping" }, turn);
    }
    return undefined;
  }
}
