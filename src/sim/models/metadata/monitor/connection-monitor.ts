import { getU32, sameBytes } from "../../../../core/base/bytes.ts";
import { type Micros, millisecond } from "../../../../core/base/units.ts";
import type { AcceptedEvents, WireConnection } from "../../../../core/io/wire.ts";
import { type Access, ModelConnection } from "../model/connection.ts";
import { difference } from "../model/fields.ts";
import { pingXid, sessionName } from "../model/requests.ts";
import type { ModelCommand } from "../model/state.ts";
import { drift } from "./history.ts";
import type { ServerMonitor } from "./server-monitor.ts";
import { resetStatistics, statusDifference } from "./status.ts";
import type { Fail } from "./violations.ts";

/** The reasons to close a connection that an operator must find in the log. */
const reportedReasons: readonly (string | undefined)[] = [
  "the session limit is reached",
  "its connect request is malformed",
  "its client has seen a later zxid",
  "it has the most watches of a server at its limit",
];
export const firstFrameBytesMax = 1_024;

/** How the simulation treats the connections from one address. */
export interface ClientProfile {
  readonly access: Access;
  /** Of its certificate. */
  readonly subject?: string | undefined;
  /** Whether it sends frames beyond the protocol's limits. */
  readonly sendsOversized: boolean;
}

const total = (items: readonly { readonly bytes: number }[]): number =>
  items.reduce((sum, { bytes }) => sum + bytes, 0);

/** Sits between a server and one accepted socket, and compares what the server does with the model. */
export class MetadataConnectionMonitor {
  readonly model: ModelConnection;
  readonly host: string;
  /** The socket to give to the server. */
  readonly socket: WireConnection;
  /** By the server's clock. */
  readonly openedAt: Micros;
  /** The command that the server must append for the request that it is handling. */
  proposal: ModelCommand | undefined;
  /** The log has failed to append one of its entries, or the expiry of its session has been proposed. */
  mayClose = false;
  /** The socket has refused a frame, and has not drained since. */
  isBlocked = false;
  /** When the socket last drained, or the connect request arrived. */
  readyAt: Micros = 0;
  received = 0;
  private readonly server: ServerMonitor;
  private readonly profile: ClientProfile;
  /** When its server began to finish its requests, in order to stop. */
  drainedFrom: number | undefined;
  private isPaused = false;
  private isHalfClosed = false;
  private word: string | undefined;

  constructor(server: ServerMonitor, socket: WireConnection, profile: ClientProfile) {
    this.server = server;
    this.profile = profile;
    this.host = socket.remote.host;
    this.openedAt = server.clock.monotonic();
    this.model = new ModelConnection(server, this.host, profile.access, profile.subject);
    const granted = {
      read: ["read"],
      append: ["read", "append"],
      admin: ["read", "append", "admin", "node"],
    }[profile.access];
    this.socket = {
      remote: socket.remote,
      subject: profile.subject,
      queuedBytes: () => socket.queuedBytes(),
      report: (error) => socket.report(error),
      refusal: (needs) => (granted.includes(needs) ? undefined : `the certificate lacks the role ${needs}`),
      send: (frame) => {
        this.isBlocked = !socket.send(frame);
        if (this.isBlocked) server.hasBlocked = true;
        else this.sent(frame);
        return !this.isBlocked;
      },
      pause: () => {
        this.isPaused = true;
        socket.pause();
      },
      resume: () => {
        this.isPaused = false;
        socket.resume();
      },
      close: () => {
        this.closedByServer();
        socket.close();
      },
    };
  }

  /** Reports a violation about this connection's session. */
  readonly fail: Fail = (checker, about, text) => {
    const { session } = this.model;
    this.server.fail(
      checker,
      session === 0n ? about : [...about, sessionName(session)],
      `${this.server.node} ${text}`,
    );
  };

  /** Wraps the server's handlers, so that the model sees each event first. */
  wrap(events: AcceptedEvents): AcceptedEvents {
    const turn = (observe: () => void, handle: () => void): void =>
      this.server.turn(this, () => {
        observe();
        handle();
      });
    return {
      frame: (frame) =>
        turn(
          () => this.receive(frame),
          () => {
            events.frame(frame);
            this.checkBackpressure();
          },
        ),
      drained: () =>
        turn(
          () => {
            this.readyAt = this.server.now();
          },
          () => events.drained(),
        ),
      ended: () =>
        turn(
          () => {
            this.isHalfClosed = true;
          },
          () => events.ended(),
        ),
      word: (word) =>
        turn(
          () => {
            this.word = word;
          },
          () => events.word?.(word),
        ),
      closed: (reason, why) => {
        if (reason === "protocol" && !this.profile.sendsOversized)
          this.fail("metadata-transport", [], `closed a connection because of ${why}`);
        this.server.connections.delete(this);
        events.closed(reason, why);
        if (reason === "protocol") this.checkReported("its frame is too large");
      },
    };
  }

  private receive(frame: Uint8Array): void {
    const { model, server } = this;
    this.received += 1;
    server.received += 1;
    server.history.active(model.session);
    if (frame.length > (model.phase === "new" ? firstFrameBytesMax : server.limits.requestBytesMax))
      return this.fail("metadata-transport", [], `accepted a frame of ${frame.length} bytes`);
    if (this.isPaused) return this.fail("metadata-transport", [], "received a frame on a paused connection");
    if (model.phase === "closing") return;
    if (model.phase === "new") {
      this.readyAt = server.now();
      model.connect(frame);
      if (server.isLeaderless) model.mustClose = "the server has had no leader for too long";
      return;
    }
    if (frame.length < 8) {
      model.mustClose = "a frame has no header";
      return;
    }
    const xid = getU32(frame, 0) | 0;
    const exchange =
      xid === pingXid ? { request: { op: "ping" } as const, frame } : server.history.exchanges.get(xid);
    if (exchange === undefined || !sameBytes(exchange.frame, frame))
      return this.fail("metadata-transport", [], `received a frame with xid ${xid} that no client sent`);
    this.proposal = model.request(xid, exchange.request, frame.length);
  }

  private checkBackpressure(): void {
    const { phase, calls } = this.model;
    if (
      this.server.connections.has(this) &&
      !this.isPaused &&
      (phase === "connecting" || this.isBlocked || this.isFull)
    )
      this.fail(
        "metadata-connections",
        [],
        `keeps reading from a busy connection with ${calls.length} requests in flight`,
      );
  }

  private get isFull(): boolean {
    const { requestsInFlightMax, bytesInFlightMax } = this.server.limits;
    const { calls, unsent } = this.model;
    return (
      calls.length + unsent.length >= requestsInFlightMax || total(calls) + total(unsent) >= bytesInFlightMax
    );
  }

  private sent(frame: Uint8Array): void {
    const { server, word } = this;
    if (word !== undefined) {
      const found = statusDifference(server, word, new TextDecoder().decode(frame));
      if (found !== undefined) this.fail("metadata-status", [], `answered ${word}, but ${found}`);
      resetStatistics(server, word);
      this.model.closesAfterSending = true;
      return;
    }
    server.sent += 1;
    const expected = this.model.unsent.shift();
    const xid = getU32(frame, 0) | 0;
    if (expected === undefined) {
      const path = xid === -1 ? new TextDecoder().decode(frame.subarray(28)) : undefined;
      const [call] = this.model.calls;
      const what =
        path === undefined
          ? `a response before ${call?.request.op ?? "any request"} was complete`
          : "an event that no watch calls for";
      return this.fail("metadata-responses", path === undefined ? [] : [`znode ${path}`], `sent ${what}`);
    }
    const found = difference(frame, expected.fields);
    if (found !== undefined)
      this.fail("metadata-responses", expected.about, `should send ${expected.what}, but ${found}`);
    const exchange = server.history.exchanges.get(xid);
    if (exchange !== undefined) exchange.response = frame.slice();
    if (exchange !== undefined || xid === pingXid) this.checkLease();
  }

  /**
   * A server responds only while the leader's allowance for the session's last heartbeat lasts. A leader may
   * instead rely on its last confirmation by a majority, because any successor grants the same allowance.
   */
  private checkLease(): void {
    const { server } = this;
    const session = server.state.sessions.get(this.model.session);
    // A response that has waited for the socket was released earlier.
    if (session === undefined || this.readyAt === server.now()) return;
    const allowance = Math.ceil((session.timeoutMs * millisecond) / 3) + server.limits.commonTick;
    const confirmedAt = server.group()?.confirmedAt ?? Number.NEGATIVE_INFINITY;
    if (server.leads() && server.clock.monotonic() <= confirmedAt + allowance) return;
    const age = server.now() - (server.history.appliedAt.get(session.heardIndex) ?? 0);
    const ageMax = Math.ceil(allowance * drift);
    if (age > ageMax)
      this.fail(
        "sessions-last",
        [],
        `responds without a lease: expected a heartbeat in the log, or a majority's confirmation of its leadership, within ${ageMax} us, but entry ${session.heardIndex} is ${age} us old`,
      );
  }

  get isHandshakeOverdue(): boolean {
    return (
      this.model.session === 0n &&
      this.server.clock.monotonic() - this.openedAt > this.server.limits.greetingTimeout
    );
  }

  /** Why the server must have closed the connection by the end of this turn. */
  private get closeReason(): string | undefined {
    const { mustClose, closesAfterSending, calls, unsent, phase } = this.model;
    if (mustClose !== undefined) return mustClose;
    if (total(unsent) > this.server.limits.answerBytesMax) return "its client has too much to read";
    if (unsent.length > 0) return undefined;
    if (closesAfterSending) return "its last response is sent";
    return this.isHalfClosed && calls.length === 0 && phase !== "connecting"
      ? "its client has half-closed it"
      : undefined;
  }

  private closedByServer(): void {
    const { server } = this;
    if (!server.connections.delete(this)) return;
    const isAllowed =
      this.mayClose ||
      this.isHandshakeOverdue ||
      (server.isLeaderless && this.model.phase !== "new") ||
      (this.model.closesAfterSending && this.isBlocked);
    if (!isAllowed && this.closeReason === undefined)
      this.fail("metadata-connections", [], "closed a connection without a reason");
    if (!isAllowed && reportedReasons.includes(this.closeReason)) this.checkReported(this.closeReason);
  }

  checkReported(why: string | undefined): void {
    if (this.server.refusedAt.get(this.host) !== this.server.now())
      this.fail("metadata-connections", [], `closed a connection without a log line, although ${why}`);
  }

  /** Called after each turn of the server, while the connection is open. */
  checkTurn(): void {
    const { closeReason, model } = this;
    if (closeReason !== undefined)
      this.fail("metadata-connections", [], `keeps a connection open although ${closeReason}`);
    if (
      this.isPaused &&
      model.phase === "open" &&
      this.drainedFrom === undefined &&
      model.calls.length + model.unsent.length === 0
    )
      this.fail(
        "metadata-progress",
        [],
        "has stopped reading from a connection that has no requests in flight",
      );
  }
}
