import { assert, required } from "../base/assert.ts";
import { ByteReader, ByteWriter } from "../base/bytes.ts";
import { LogError } from "../base/errors.ts";
import type { Micros } from "../base/units.ts";
import type { CloseReason } from "../io/network.ts";
import type { AcceptedEvents, WireConnection } from "../io/wire.ts";
import { contain } from "../wire/containment.ts";
import type { Identity } from "./acl.ts";
import { Authenticator, expandsBeyond } from "./authentication.ts";
import { type ErrorCode, type EventType, errors, operations, reservedXids, syncConnected } from "./codes.ts";
import { runFourLetterWord } from "./four-letter-words.ts";
import { checkInFlight } from "./invariants.ts";
import { buffer, ustring } from "./jute.ts";
import { Latencies } from "./latencies.ts";
import { permissionOf } from "./permissions.ts";
import { setsHardQuota } from "./quota.ts";
import { executeRead, isRead } from "./reads.ts";
import { authPacket, type ConnectRequest, connectRequest, connectResponse, watcherEvent } from "./records.ts";
import type { RefusalKind } from "./refusal.ts";
import { ResponseQueue } from "./response-queue.ts";
import type { MetadataServer } from "./server.ts";
import type { Watcher } from "./watches.ts";
import { isWrite, type Outcome, putOutcome, type Write } from "./write.ts";

/** A request in flight. Its response is ready once `settle` is set. */
export interface Call {
  readonly xid: number;
  readonly type: number;
  readonly since: Micros;
  /** Size of its frame. */
  readonly bytes: number;
  /** Writes the response record; undefined until the request has been applied from the log. */
  settle: ((w: ByteWriter) => Settled) | undefined;
}

export interface Settled {
  readonly err: ErrorCode;
  readonly zxid: number;
  /** This is the connection's last response. */
  readonly last?: boolean;
}

/** A connection's session, and the log index at which the connection attached to it. */
export interface Attachment {
  readonly session: bigint;
  readonly password: Uint8Array;
  readonly timeoutMs: number;
  readonly index: number;
}

const writeNothing: (w: ByteWriter) => void = () => undefined;
/**
 * Shared buffers, since frames are encoded one at a time. Records need their own, because a watch may send a
 * frame while a record is being written.
 */
const w = new ByteWriter(64 * 1_024);
const records = new ByteWriter(64 * 1_024);

/** One client connection. Decodes its requests, and responds in request order. */
export class ZooKeeperConnection implements AcceptedEvents, Watcher {
  heardAt: Micros;
  readonly openedAt: Micros;
  readonly openedAtMs: number;
  /** When this server last proposed a heartbeat for the session, to notify the leader through the log. */
  leaseRequestedAt: Micros = 0;
  /** The time of the latest such heartbeat that the log has committed. */
  leaseConfirmedAt: Micros = 0;
  /** When this server reported to the leader that the client is silent, or decided not to. */
  silenceReportedAt: Micros = 0;
  /** When the connection took over its session from another one; 0 if it created the session. */
  resumedAt: Micros = 0;
  /** Set once, when the connect entry is applied. No request is handled before that. */
  attachment: Attachment | undefined;
  readonly socket: WireConnection;
  received = 0;
  latencies: Latencies = new Latencies();
  /** The last request that got a response. Its type is 0 until there is one. */
  readonly last = { type: 0, xid: 0, zxid: 0, respondedAt: 0 };
  readonly responses: ResponseQueue;
  private readonly server: MetadataServer;
  readonly authenticator: Authenticator;
  /** It only moves forward through this list. Requests are handled only while it is `open`. */
  private phase: "greeting" | "connecting" | "open" | "leaving" | "closed" = "greeting";
  isDraining = false;
  private readOnlyFlag = false;
  /**
   * The number of entries that this connection has proposed. The state machine executes one only directly
   * after its predecessor, so a lost write cannot be overtaken.
   */
  private sequence = 0;
  /** The requests without a response, in arrival order. Responses are produced only from the front. */
  private calls: Call[] = [];
  /** The size of `calls`, until the connection closes. */
  private callBytes = 0;
  /** The client has half-closed the connection and is waiting for its responses. */
  private isHalfClosed = false;
  /** The last response is encoded: the connection closes once it is sent. */
  private isLastResponseQueued = false;

  constructor(socket: WireConnection, server: MetadataServer) {
    this.socket = socket;
    this.server = server;
    this.authenticator = new Authenticator(socket, server.authentication);
    this.openedAt = server.now;
    this.openedAtMs = server.wallMs;
    this.heardAt = server.now;
    this.responses = new ResponseQueue(socket);
  }

  get identities(): readonly Identity[] {
    return this.authenticator.identities;
  }

  get inFlight(): number {
    return this.calls.length + this.responses.heldFrames;
  }

  get pendingSyncs(): number {
    return this.calls.filter(({ type, settle }) => type === operations.sync && settle === undefined).length;
  }

  /** Whether its first request has yet to arrive. */
  get isNew(): boolean {
    return this.phase === "greeting";
  }

  get isClosed(): boolean {
    return this.phase === "closed";
  }

  // ---- Events from the network port

  frame(frame: Uint8Array): void {
    this.heardAt = this.server.now;
    this.received += 1;
    if (this.phase === "greeting") this.handshake(frame);
    else if (this.phase === "open") this.request(frame);
    this.applyBackpressure();
  }

  drained(): void {
    this.responses.drained();
    this.applyBackpressure();
  }

  ended(): void {
    this.isHalfClosed = true;
    this.applyBackpressure();
  }

  word(word: string): void {
    this.socket.send(new TextEncoder().encode(runFourLetterWord(this.server, word, this.socket.remote.host)));
    this.end();
  }

  /**
   * Stops reading while the session is being opened, and while too many requests or responses are in flight.
   */
  private applyBackpressure(): void {
    if (this.isClosed) return;
    const busy = this.isFull || this.responses.blocked || this.phase === "connecting";
    if (busy || this.isDraining) this.socket.pause();
    else this.socket.resume();
    checkInFlight(this.calls.length, this.callBytes);
    if (this.isHalfClosed && !busy && this.inFlight === 0) this.end();
  }

  private get isFull(): boolean {
    const { requestsInFlightMax, bytesInFlightMax } = this.server.limits;
    return this.inFlight >= requestsInFlightMax || this.callBytes + this.responses.bytes >= bytesInFlightMax;
  }

  /** While the client waits for this server, which does not read its pings, it counts as heard. */
  excusePause(): void {
    if (this.isFull && !this.responses.blocked) this.heardAt = this.server.now;
  }

  /** Reads no further requests. Those in flight still get their responses. */
  stopReading(): void {
    this.isDraining = true;
    this.applyBackpressure();
  }

  /** Closes the connection but not the session. */
  end(): void {
    if (this.phase === "closed") return;
    this.socket.close();
    this.closed();
  }

  /** Closes the connection, and reports why. */
  refuse(kind: RefusalKind, why: string): void {
    if (!this.isClosed) this.report(kind, `disconnected a client: ${why}`);
    this.end();
  }

  report(kind: RefusalKind, message: string): void {
    this.server.refused({ kind, host: this.socket.remote.host, message });
  }

  closed(reason?: CloseReason, why = "it broke the protocol"): void {
    if (reason === "protocol") {
      const limit = `jute.maxbuffer limits a request to ${this.server.limits.requestBytesMax} bytes`;
      this.report("protocol", `disconnected a client: ${why}${this.phase === "open" ? ` (${limit})` : ""}`);
    }
    this.phase = "closed";
    this.calls = [];
    this.server.connectionClosed(this);
  }

  // ---- The session

  private handshake(frame: Uint8Array): void {
    const r = new ByteReader(frame);
    let packet: ConnectRequest;
    try {
      packet = connectRequest.get(r);
    } catch (error) {
      if (!(error instanceof LogError)) throw error;
      return this.refuse("handshake", "its connect request is malformed");
    }
    this.readOnlyFlag = r.remaining > 0;
    this.phase = "connecting";
    this.server.connect(this, packet);
  }

  /** @param attachment undefined if the session no longer exists. */
  attached(attachment: Attachment | undefined): void {
    if (this.isClosed) return;
    assert(this.phase === "connecting", "a connection is attached to a session at most once");
    connectResponse.put(w, {
      protocolVersion: 0,
      timeOut: attachment?.timeoutMs ?? 0,
      sessionId: attachment?.session ?? 0n,
      passwd: attachment?.password ?? new Uint8Array(16),
    });
    if (this.readOnlyFlag) w.u8(0);
    this.send(w.finish());
    if (attachment === undefined) return this.end();
    this.attachment = attachment;
    this.leaseRequestedAt = this.heardAt;
    this.leaseConfirmedAt = this.heardAt;
    this.phase = "open";
    this.applyBackpressure();
  }

  // ---- Requests

  private request(frame: Uint8Array): void {
    if (frame.length < 8) return this.refuse("protocol", "a request has no header");
    const r = new ByteReader(frame);
    const call: Call = {
      xid: r.u32() | 0,
      type: r.u32() | 0,
      since: this.heardAt,
      bytes: frame.length,
      settle: undefined,
    };
    const { type } = call;
    this.calls.push(call);
    this.callBytes += call.bytes;
    if (type !== operations.auth && type !== operations.sasl && !this.authenticator.admits())
      this.closeWith(call, errors.authRequired, 0);
    else if (this.socket.refusal(permissionOf(type)) !== undefined) this.refuseByRole(call);
    else if (isWrite(type) && readable(() => setsHardQuota(type, frame))) this.refuseHardQuota(call);
    else if (isWrite(type) || type === operations.closeSession) this.propose(call, r);
    else if (type === operations.sync) this.sync(call, r);
    else this.begin(call, r);
    this.sendResponses();
  }

  private refuseByRole(call: Call): void {
    this.report("certificate", `refused a request: ${this.socket.refusal(permissionOf(call.type))}`);
    this.settleAs(call, errors.noAuth);
  }

  private refuseHardQuota(call: Call): void {
    this.report("unsupported", "refused to set a hard quota: quotas are not enforced");
    this.settleAs(call, errors.unimplemented);
  }

  private refuseUnknown(call: Call): void {
    this.report("unsupported", `disconnected a client: it sent the unknown operation ${call.type}`);
    this.closeWith(call, errors.unimplemented, -1);
  }

  private propose(call: Call, record: ByteReader): void {
    const { session, index } = required(this.attachment, "only a connection with a session has requests");
    const { type } = call;
    const identities = this.authenticator.identitiesFor(type, record, () => this.server.requireAclFormat());
    // Clients retry after a lost connection. A new ensemble needs only a moment to switch its format.
    if (identities === undefined) return this.end();
    if (expandsBeyond(this.server.limits.expandedAclBytesMax, { type, record, identities }))
      return this.settleAs(call, errors.invalidAcl);
    if (type === operations.reconfig)
      this.report("unsupported", "refused a reconfig request: use quorumlog log add and remove instead");
    this.sequence += 1;
    if (type === operations.closeSession) this.phase = "leaving";
    const { sequence } = this;
    this.server.propose(this, call, { session, attachment: index, sequence, identities, type, record });
  }

  private sync(call: Call, r: ByteReader): void {
    const path = readable(() => ustring.get(r));
    if (path === undefined) return this.settleAs(call, errors.marshalling);
    this.server.sync(this, () => {
      this.settleAs(call, errors.ok, (to) => ustring.put(to, path));
      this.sendResponses();
      this.applyBackpressure();
    });
  }

  /** Handles a request that bypasses the log. A read is evaluated once all earlier requests are complete. */
  private begin(call: Call, r: ByteReader): void {
    const { type } = call;
    const { identities } = this;
    if (isRead(type)) call.settle = (to) => this.read(type, r, identities, to);
    else if (type === operations.ping) this.settleAs(call, errors.ok);
    else if (type === operations.auth) this.authenticate(call, r);
    else if (type === operations.sasl) this.logIn(call, r);
    else this.refuseUnknown(call);
  }

  private settleAs(call: Call, err: ErrorCode, put: (w: ByteWriter) => void = writeNothing): void {
    call.settle = (to) => {
      put(to);
      return { err, zxid: this.server.state.zxid };
    };
  }

  private closeWith(call: Call, err: ErrorCode, zxid: number): void {
    this.phase = "leaving";
    call.settle = () => ({ err, zxid, last: true });
  }

  /** The new identity applies immediately to later requests, but not to earlier ones. */
  private authenticate(call: Call, r: ByteReader): void {
    const packet = readable(() => authPacket.get(r));
    if (packet === undefined || !this.authenticator.auth(packet))
      return this.closeWith(call, errors.authFailed, 0);
    call.settle = () => ({ err: errors.ok, zxid: 0 });
  }

  private logIn(call: Call, r: ByteReader): void {
    const token = this.authenticator.sasl(readable(() => buffer.get(r)));
    if (token === undefined) return this.closeWith(call, this.authenticator.saslError, 0);
    call.settle = (to) => {
      buffer.put(to, token);
      return { err: errors.ok, zxid: 0 };
    };
  }

  private read(type: number, r: ByteReader, identities: readonly Identity[], to: ByteWriter): Settled {
    const { state, ensemble, watches, limits } = this.server;
    const { session } = required(this.attachment, "only a connection with a session has requests");
    const context = {
      tree: state.tree,
      skipped: state.skipped,
      ensemble,
      watches,
      watcher: this,
      session,
      identities,
      bytesMax: limits.responseBytesMax,
    };
    const err = readable(() => executeRead(type, context, r, to)) ?? errors.marshalling;
    // An event of setWatches may have closed the connection before its other watches were set.
    if (this.isClosed) watches.forget(this);
    return { err, zxid: state.zxid };
  }

  // ---- Responses

  /** Called when a request of this connection has been applied from the log. */
  applied(call: Call, write: Write, outcome: Outcome, zxid: number): void {
    const last = call.type === operations.closeSession;
    call.settle = (to) => {
      if (outcome.err === errors.ok) putOutcome(to, write, outcome);
      return { err: outcome.err, zxid, last };
    };
    this.sendResponses();
    this.applyBackpressure();
  }

  /** Called when the log has committed the heartbeat that this server proposed at time `at`. */
  confirmLease(at: Micros): void {
    this.extendLease(at);
    this.releaseResponses();
  }

  /** Sends the responses that were held, if the session has a lease again. */
  releaseResponses(): void {
    if (!this.isClosed) this.sendResponses();
    this.applyBackpressure();
  }

  /** @param at when this server proposed a write or a heartbeat that is now committed. */
  extendLease(at: Micros): void {
    // Ignore a heartbeat that is older than our report of the client's silence: the report comes later in the
    // log and overrides it.
    if (at > this.silenceReportedAt) this.leaseConfirmedAt = Math.max(this.leaseConfirmedAt, at);
  }

  /**
   * Responses are sent in request order. A read is evaluated as soon as the requests before it are complete,
   * so it sees the session's earlier writes and none of its later ones.
   *
   * While the leader may be about to expire the session, no response is sent, because the client would take
   * it as proof that the session is alive. Only the bytes are held back: the session's later writes are still
   * applied.
   */
  private sendResponses(): void {
    const hasLease = this.server.hasLease(this);
    if (hasLease) this.responses.release();
    let completed = 0;
    for (const call of this.calls) {
      if (call.settle === undefined) break;
      completed += 1;
      this.callBytes -= call.bytes;
      const { err, zxid, last } = this.evaluate(call.settle);
      const record = records.finish();
      putHeader(call.type === operations.ping ? reservedXids.ping : call.xid, zxid, err);
      if (err === errors.ok) w.raw(record);
      // The Java client reads a token even from a failed login. Without one it reconnects instead of reporting AuthFailed.
      else if (call.type === operations.sasl) buffer.put(w, null);
      this.send(w.finish(), !hasLease);
      this.measure(call, zxid);
      this.isLastResponseQueued ||= last === true;
      this.server.limitWatches();
      if (this.isClosed) return;
    }
    this.calls.splice(0, completed);
    if (this.isLastResponseQueued && hasLease) this.end();
  }

  private measure({ type, xid, since }: Call, zxid: number): void {
    const { last, server } = this;
    last.type = type;
    last.respondedAt = server.now;
    // Pings have a reserved xid, and logins have no zxid.
    if (xid >= 0) last.xid = xid;
    if (zxid > 0) last.zxid = zxid;
    this.latencies.add(last.respondedAt - since);
    server.measure(last.respondedAt - since);
  }

  /** It may run while an entry is applied. A read changes no replicated state, so an exception fails only the request. */
  private evaluate(settle: NonNullable<Call["settle"]>): Settled {
    let settled: Settled = { err: errors.systemError, zxid: this.server.state.zxid };
    const run = (): void => {
      settled = settle(records);
    };
    contain(this.socket, run, () => undefined);
    return settled;
  }

  private send(frame: Uint8Array, isHeld = false): void {
    if (isHeld) this.responses.hold(frame);
    else this.responses.send(frame);
    if (this.responses.bytes > this.server.limits.answerBytesMax)
      this.refuse("slow-reader", `it has not read ${this.responses.bytes} bytes of responses and events`);
  }

  event(type: EventType, path: string, zxid: number): void {
    if (this.isClosed) return;
    putHeader(reservedXids.event, zxid, errors.ok);
    watcherEvent.put(w, { type, state: syncConnected, path });
    this.send(w.finish());
  }
}

function putHeader(xid: number, zxid: number, err: ErrorCode): void {
  w.u32(xid);
  if (zxid < 0) w.u32(-1).u32(-1);
  else w.u64(zxid);
  w.u32(err);
}

/** @returns undefined when the record is too short. */
function readable<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (error instanceof LogError && error.code === "malformed-frame") return undefined;
    throw error;
  }
}
