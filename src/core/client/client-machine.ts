import { unreachable } from "../base/assert.ts";
import type { GroupId } from "../base/brand.ts";
import { LogError } from "../base/errors.ts";
import type { Micros } from "../base/units.ts";
import {
  afterRestoreRemedy,
  type ClientResponse,
  clientVersion,
  errorOf,
  isOtherCluster,
} from "../commitlog/protocol.ts";
import type { CloseReason } from "../io/network.ts";
import { Appender } from "./appender.ts";
import { type ClientConfig, type ClientPeer, checkClientConfig } from "./client-config.ts";
import type { ClientEffect, ClientEvent, Turn } from "./client-event.ts";
import type { NodeLink } from "./link.ts";
import { Reader } from "./reader.ts";
import { Router } from "./router.ts";
import { Tailer } from "./tailer.ts";

/**
 * The same key always yields the same integer in [0, 2^32). The client state machine uses a counter as the
 * key.
 */
export type ClientRandom = (key: number) => number;

/**
 * The client of one group as a pure state machine: events in, effects out, with no clock, socket or callback.
 * The simulator's workload, the command line and the library all run it through `Client`.
 */
export class ClientMachine {
  private readonly config: ClientConfig;
  private readonly router: Router;
  private readonly appender: Appender;
  private readonly reader: Reader;
  private readonly tailer: Tailer;
  private now: Micros = 0;
  private flushing = false;
  private closed = false;

  /** @throws LogError `bad-configuration`. */
  constructor(config: ClientConfig, keyedRandom: ClientRandom) {
    checkClientConfig(config);
    this.config = config;
    let key = 0;
    const random = (): number => keyedRandom(key++);
    this.router = new Router(config, random);
    this.appender = new Appender(config, this.router, random);
    this.reader = new Reader(config, this.router, random);
    this.tailer = new Tailer(config, this.router, random);
  }

  /**
   * Why a call is rejected up front: its size, a full queue, or a closed client. Undefined if it is allowed.
   */
  refusal(kind: "call" | "waiting-query" | "tail" | readonly Uint8Array[]): LogError | undefined {
    if (this.closed) return new LogError("cancelled", "the client is closed");
    if (typeof kind === "object") return this.appender.refusal(kind);
    const { pendingCallsMax, tailsMax } = this.config;
    if (kind === "call" && this.reader.size >= pendingCallsMax) {
      return new LogError("pending-full", `${pendingCallsMax} calls are pending`);
    }
    if (kind === "waiting-query" && this.reader.waitingQueries >= pendingCallsMax)
      return new LogError("pending-full", `${pendingCallsMax} queries are waiting`);
    if (kind === "tail" && this.tailer.size >= tailsMax) {
      return new LogError(
        "pending-full",
        `${tailsMax} tails are open, the limit of one client: share a tail, or use more clients`,
      );
    }
    return undefined;
  }

  hasSpaceFor(bodies: readonly Uint8Array[]): boolean {
    return this.appender.hasSpaceFor(bodies);
  }

  /** Whether a `flush` effect is still to be answered. */
  get awaitsFlush(): boolean {
    return this.flushing;
  }

  /** Processes one event. Appends effects to `out` in the order in which they must be executed. */
  step(event: ClientEvent, out: ClientEffect[]): void {
    this.now = event.now;
    if (this.closed) return;
    const turn: Turn = { now: event.now, out };
    this.dispatch(event, turn);
    if (this.closed || this.flushing) return;
    if (event.type === "flush" || event.type === "tick" || !this.waiting(event.now)) return;
    this.flushing = true;
    out.push({ type: "flush" });
  }

  private dispatch(event: ClientEvent, turn: Turn): void {
    switch (event.type) {
      case "append":
        this.appender.append(event.call, event.bodies, event.deadline, turn);
        return;
      case "ask":
        this.reader.pendingCall(event);
        return;
      case "tail":
        this.tailer.open(event.call, event.plan);
        return;
      case "pause":
        this.tailer.pause(event.call, event.paused);
        return;
      case "cancel":
        this.cancel(event.call, turn);
        return;
      case "leader-hint":
        this.router.learn({ leader: event.leader, leaderAddress: "" });
        return;
      case "flush":
        this.flushing = false;
        this.pump(turn);
        return;
      case "tick":
        this.tick(turn);
        return;
      case "opened":
        this.router.linkOn(event.connection)?.opened(turn, event.node);
        return;
      case "progress":
        this.router.linkOn(event.connection)?.progress(turn.now);
        return;
      case "frame":
        this.frame(event.connection, event.response, turn);
        return;
      case "closed":
        this.lost(event.connection, event.reason, turn);
        return;
      case "close":
        this.close(turn);
        return;
      default:
        unreachable(event);
    }
  }

  /** The group's nodes, as far as they are known. */
  get peers(): readonly ClientPeer[] {
    return this.router.peers;
  }

  get cluster(): string {
    return this.router.cluster;
  }

  /** See `NodeLink.receivingAt`. */
  get receivingAt(): Micros {
    return Math.max(...this.router.links.map((link) => link.receivingAt));
  }

  /** When the machine wants a `tick`; Infinity for never. */
  deadline(): Micros {
    if (this.closed) return Number.POSITIVE_INFINITY;
    return Math.min(
      this.router.deadline(this.now, this.waiting(Number.POSITIVE_INFINITY)),
      this.appender.deadline(this.now),
      this.reader.deadline(this.now),
      this.tailer.deadline(this.now),
    );
  }

  /** Whether any request may be ready to send at `now`. */
  private waiting(now: Micros): boolean {
    return this.appender.waiting(now) || this.reader.waiting(now) || this.tailer.waiting(now);
  }

  private pump(turn: Turn): void {
    this.appender.pump(turn);
    this.reader.pump(turn);
    this.tailer.pump(turn);
  }

  private tick(turn: Turn): void {
    for (const link of this.router.links) {
      const why = link.checkLiveness(turn);
      if (why !== undefined) this.router.drop(link, turn, unavailable(link, why), true);
    }
    this.appender.expire(turn);
    this.reader.expire(turn);
    this.pump(turn);
  }

  private cancel(call: number, turn: Turn): void {
    const error = new LogError("cancelled", "cancelled by the caller");
    if (this.tailer.cancel(call) || this.reader.cancel(call, error, turn)) return;
    this.appender.cancel(call, error, turn);
  }

  private frame(connection: number, response: ClientResponse, turn: Turn): void {
    const link = this.router.linkOn(connection);
    if (link === undefined) return;
    // This link's handshake may have completed before the expected cluster was known.
    const clusterError =
      link.state === "ready" ? clusterMismatch(link.peer.node, link.cluster, this.router.cluster) : undefined;
    if (clusterError !== undefined) return this.router.drop(link, turn, clusterError, true);
    const handshake = link.frame(response, turn);
    if (handshake !== undefined) this.onHandshake(link, handshake, turn);
    else if (response.type === "server-hello") this.router.onHandshake(response);
  }

  private onHandshake(link: NodeLink, handshake: ClientResponse, turn: Turn): void {
    const error = handshakeError(link, handshake, this.config.group, this.router);
    if (error === undefined && handshake.type === "server-hello") {
      link.onHandshake(handshake, turn.now);
      this.router.onHandshake(handshake);
      return;
    }
    this.router.drop(link, turn, error ?? new LogError("malformed-frame", "no hello"), true);
    const fatalError = this.router.refusedByAll();
    if (fatalError === undefined) return;
    this.appender.failAll(fatalError, turn);
    this.reader.failAll(fatalError, turn);
    this.tailer.failAll(fatalError, turn);
  }

  private lost(connection: number, reason: CloseReason, turn: Turn): void {
    const link = this.router.linkOn(connection);
    if (link === undefined) return;
    this.router.drop(link, turn, unavailable(link, describeLoss(link, reason)), false);
    if (reason === "no-host") link.noHost();
  }

  private close(turn: Turn): void {
    const error = new LogError("cancelled", "the client was closed");
    this.appender.failAll(error, turn);
    this.reader.failAll(error, turn);
    this.tailer.failAll(error, turn);
    for (const link of this.router.links) link.drop(turn, error, true);
    this.closed = true;
  }
}

function describeLoss({ peer }: NodeLink, reason: CloseReason): string {
  if (reason === "no-host")
    return `there is no such host: ${peer.address.replace(/:\d+$/, "")} (its name does not resolve)`;
  return reason === "protocol"
    ? "the server there is not a quorumlog node of a compatible version"
    : `connection ${reason}`;
}

function nameOf({ peer: { node, address } }: NodeLink): string {
  return node === "" ? address : `${node} at ${address}`;
}

function unavailable(link: NodeLink, why: string): LogError {
  return new LogError("unavailable", `${nameOf(link)}: ${why}`);
}

/** Why the handshake response is not a hello from the expected node; undefined if it is. */
function handshakeError(
  link: NodeLink,
  handshake: ClientResponse,
  group: GroupId,
  router: Router,
): LogError | undefined {
  if (handshake.type === "fault" && handshake.code === "wrong-version") {
    const remedy = "If it runs a release before 0.5, stop all servers, upgrade them, and start them";
    return new LogError("wrong-version", `${nameOf(link)}: ${handshake.message}. ${remedy}`);
  }
  if (handshake.type === "fault") return errorOf(handshake);
  if (handshake.type !== "server-hello") {
    return new LogError(
      "malformed-frame",
      `${nameOf(link)} responded to the handshake with ${handshake.type}`,
    );
  }
  const { node, version } = handshake;
  if (version !== clientVersion) {
    return new LogError("wrong-version", `${node} chose version ${version}`);
  }
  if (link.peer.node !== "" && node !== link.peer.node) {
    // Nodes that restart may have each other's addresses for a while. An unknown one means a wrong configuration.
    const retry = router.linkOf(node) === undefined ? "never" : "later";
    return new LogError(
      "unknown-node",
      `the node at ${link.peer.address} is ${node}, not ${link.peer.node}`,
      { retry },
    );
  }
  if (handshake.group !== group)
    return new LogError("unknown-group", `${node} serves group ${handshake.group}`);
  return clusterMismatch(node, handshake.cluster, router.cluster);
}

function clusterMismatch(node: string, actual: string, wanted: string): LogError | undefined {
  if (!isOtherCluster(wanted, actual)) return undefined;
  return new LogError(
    "wrong-cluster",
    `${node} belongs to cluster ${actual}, not ${wanted}. ${afterRestoreRemedy}`,
  );
}
