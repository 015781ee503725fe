import { kibibyte, type Micros } from "../../../core/base/units.ts";
import type { Timer } from "../../../core/io/clock.ts";
import type { CloseReason } from "../../../core/io/network.ts";
import type { PipeEvents } from "../../../core/wire/wire-stream.ts";
import type { SimConnection } from "../../../sim/world/connection.ts";
import type { Site } from "../../../sim/world/decisions.ts";
import { SimPipe } from "../../../sim/world/wire.ts";
import type { Guest, Host } from "../guest.ts";
import { HttpLog } from "./http-log.ts";
import type { StreamEnd } from "./interceptor.ts";

/** An error code, as libuv names it. */
export type SocketError = "EOF" | "ECONNRESET" | "ECONNREFUSED" | "ETIMEDOUT" | "EPIPE";

/** Each is called in a turn of the guest. */
export interface StreamEvents {
  connected(error: SocketError | undefined): void;
  /** `read` has something to return. */
  readable(): void;
  /** Everything that was written has left the send buffer, or never will. */
  drained(error: SocketError | undefined): void;
}

export interface SocketAddress {
  readonly address: string;
  readonly family: "IPv4" | "IPv6";
  readonly port: number;
}

/** The options of a socket that detect a silent peer. Source: tcp(7). */
export interface KeepAlive {
  /** The silence before the first probe. 0 disables the probes. */
  readonly idle: Micros;
  readonly interval: Micros;
  /** This many lost probes end the connection. */
  readonly count: number;
  /** Unless it is 0, it replaces `count`, and also limits how long sent data may stay unacknowledged. */
  readonly userTimeout: Micros;
}

/** Beyond this, a write blocks and unread data slows down the sender. */
const bufferBytes = 256 * kibibyte;
const splitProbability = 0.05;

const errors: Partial<Record<CloseReason, SocketError>> = { refused: "ECONNREFUSED", timeout: "ETIMEDOUT" };
const streams = new WeakMap<SimConnection, TcpStream>();
const splits = new WeakMap<Host, { readonly site: Site; writes: number }>();

/** The kernel's side of one end of a TCP connection. */
export class TcpStream implements PipeEvents {
  readonly pipe: SimPipe;
  readonly local: SocketAddress;
  events: StreamEvents | undefined;
  private readonly guest: Guest;
  private readonly connection: SimConnection;
  private readonly log: HttpLog;
  private readonly end: StreamEnd;
  private state: "connecting" | "open" | "lost";
  private inbox: (Uint8Array | SocketError)[] = [];
  private inboxBytes = 0;
  private outbox: Uint8Array[] = [];
  private outboxBytes = 0;
  private isBackedUp = false;
  private isClosed = false;
  /** This end has dialled and written, and nothing has arrived since. */
  private awaitsReply = false;
  /** The process cannot read what has arrived. */
  private isStalled = false;
  /** Set while an interceptor holds the outbox. It says whether the process has shut the stream down since. */
  private heldWrite: { endsStream: boolean } | undefined;
  private keepAliveTimer: Timer | undefined;
  /** When data or the answer to a probe last arrived, and the probes that were lost since. */
  private heardAt: Micros;
  private lostProbes = 0;

  /** @param open dials, or returns the connection that was accepted. */
  constructor(guest: Guest, local: SocketAddress, open: (pipe: SimPipe) => SimConnection) {
    this.guest = guest;
    this.local = local;
    this.heardAt = guest.clock.monotonic();
    this.pipe = new SimPipe(guest.host.world.network);
    this.connection = open(this.pipe);
    this.pipe.attach(this.connection, this);
    const isDialled = this.connection.dialled !== undefined;
    this.state = isDialled ? "connecting" : "open";
    this.log = TcpStream.peerOf(this.connection)?.log ?? new HttpLog(guest.host, this.connection.link.to.id);
    const { dialled, link } = this.connection;
    const dialledPort = dialled === undefined ? undefined : Number(/:(\d+)/.exec(dialled)?.[1]);
    this.end = { host: guest.host.name, localPort: local.port, peer: link.to.id, dialledPort };
    streams.set(this.connection, this);
  }

  /** The other end of a connection, if it belongs to a guest. */
  static peerOf({ peer }: SimConnection): TcpStream | undefined {
    return peer && streams.get(peer);
  }

  get isLost(): boolean {
    return this.state === "lost";
  }

  get isReadable(): boolean {
    return this.inbox.length > 0 && !this.isStalled;
  }

  /** @returns the next bytes or the error that ends the stream, or undefined if there is neither yet. */
  read(): Uint8Array | SocketError | undefined {
    if (this.isStalled) return undefined;
    const next = this.inbox.shift();
    if (typeof next === "object") this.inboxBytes -= next.length;
    if (this.inboxBytes <= bufferBytes) this.pipe.resume();
    return next;
  }

  /** What a turn writes is sent together. @returns false if the caller must wait for `drained`. */
  write(bytes: Uint8Array): boolean {
    if (this.outbox.push(bytes) === 1) this.guest.atTurnEnd(() => this.flush());
    this.outboxBytes += bytes.length;
    return !this.isBackedUp && this.outboxBytes <= bufferBytes;
  }

  shutDown(): void {
    this.guest.atTurnEnd(() => {
      if (this.heldWrite !== undefined) this.heldWrite.endsStream = true;
      else if (!this.isLost) this.pipe.end();
    });
  }

  close(how: "close" | "reset"): void {
    this.isClosed = true;
    this.keepAliveTimer?.cancel();
    const isAbrupt = how === "reset" || this.state === "connecting" || this.inboxBytes > 0;
    this.inbox = [];
    this.guest.atTurnEnd(() => {
      if (this.isLost) return;
      if (this.isDialled) this.log.ended("abandoned by the caller");
      this.pipe.resume();
      if (isAbrupt) this.pipe.reset();
      else this.pipe.end();
    });
  }

  /** The process exits. Its kernel still delivers what was sent. */
  onExit(): void {
    if (!this.isBackedUp) this.connection.close();
  }

  keepAlive(options: KeepAlive): void {
    const { idle, interval, count, userTimeout } = options;
    const { connection } = this;
    const { clock } = this.guest;
    connection.userTimeout = userTimeout;
    this.keepAliveTimer?.cancel();
    if (idle === 0 || this.isLost || this.isClosed) return;
    const due = this.lostProbes > 0 ? clock.monotonic() + interval : this.heardAt + idle;
    this.keepAliveTimer = clock.at(Math.max(due, clock.monotonic()), () => {
      const silence = clock.monotonic() - this.heardAt;
      const isExpired = userTimeout > 0 ? silence >= userTimeout : this.lostProbes >= count;
      if (this.lostProbes > 0 && isExpired) return connection.timeOut();
      if (silence >= idle) {
        if (connection.probe()) this.heard();
        else this.lostProbes += 1;
      }
      this.keepAlive(options);
    });
  }

  opened(): void {
    this.state = "open";
    this.notify((events) => events.connected(undefined));
  }

  receive(bytes: Uint8Array): void {
    if (this.isClosed) return this.pipe.reset();
    this.heard();
    if (this.isDialled) this.log.received();
    if (this.awaitsReply && !this.isStalled)
      this.stall(this.guest.host.stallOfReply(this.connection.link.to.id, this.local.port));
    this.awaitsReply = false;
    this.isStalled ||=
      this.guest.host.interceptor?.holdsRead(this.end, bytes, () => this.endStall()) === true;
    this.inboxBytes += bytes.length;
    if (this.inboxBytes > bufferBytes) this.pipe.pause();
    this.deliver(bytes);
  }

  ended(): void {
    if (this.isDialled) this.log.ended("connection closed");
    this.deliver("EOF");
  }

  writable(): void {
    this.isBackedUp = false;
    this.notify((events) => events.drained(undefined));
  }

  lost(reason: CloseReason): void {
    const wasConnecting = this.state === "connecting";
    // A close discards the segments that were held back, which must not look like a complete stream.
    const isComplete = reason === "closed" && !wasConnecting && this.inboxBytes <= bufferBytes;
    const error = isComplete ? "EOF" : (errors[reason] ?? "ECONNRESET");
    this.state = "lost";
    if (wasConnecting) {
      this.log.notConnected(this.connection.dialled ?? "", error);
      return this.notify((events) => events.connected(error));
    }
    if (this.isDialled) this.log.ended(isComplete ? "connection closed" : error);
    this.deliver(error);
    this.notify((events) => events.drained("EPIPE"));
  }

  private get isDialled(): boolean {
    return this.connection.dialled !== undefined;
  }

  private heard(): void {
    this.heardAt = this.guest.clock.monotonic();
    this.lostProbes = 0;
  }

  private stall(time: Micros): void {
    if (time === 0) return;
    const { clock } = this.guest;
    this.isStalled = true;
    clock.at(clock.monotonic() + time, () => this.endStall());
  }

  private endStall(): void {
    this.isStalled = false;
    this.notify((events) => events.readable());
  }

  private releaseWrite(): void {
    const { heldWrite } = this;
    this.heldWrite = undefined;
    if (this.isClosed) return;
    this.flush();
    if (heldWrite?.endsStream) this.guest.turn(() => this.shutDown());
  }

  private deliver(next: Uint8Array | SocketError): void {
    this.inbox.push(next);
    this.notify((events) => events.readable());
  }

  private notify(call: (events: StreamEvents) => void): void {
    const { events } = this;
    if (events !== undefined && !this.isClosed) this.guest.turn(() => call(events));
  }

  private flush(): void {
    const { guest, pipe, outbox } = this;
    const wasBlocked = this.outboxBytes > bufferBytes;
    const bytes = outbox.length === 1 ? (outbox[0] as Uint8Array) : Buffer.concat(outbox);
    const isSendable = guest.alive && !this.isLost && bytes.length > 0;
    if (isSendable && guest.host.interceptor?.holdsWrite(this.end, bytes, () => this.releaseWrite())) {
      this.heldWrite = { endsStream: false };
      return;
    }
    this.outbox = [];
    this.outboxBytes = 0;
    if (!isSendable) return;
    guest.witness(bytes);
    this.awaitsReply = this.isDialled;
    if (this.isDialled) this.log.requestSent(bytes);
    else this.log.responseSent(bytes);
    // A stream has no message boundaries. Code that assumes them fails only if a write arrives in parts.
    const at = splitPosition(guest.host, bytes.length);
    if (at > 0) pipe.write([bytes.subarray(0, at)]);
    this.isBackedUp = !pipe.write([at > 0 ? bytes.subarray(at) : bytes]);
    if (wasBlocked && !this.isBackedUp)
      guest.later(0, () => this.isClosed || this.events?.drained(undefined));
  }
}

/** @returns 0 to send the bytes in one piece. */
function splitPosition(host: Host, length: number): number {
  const { world, name } = host;
  let split = splits.get(host);
  if (split === undefined) {
    const site = world.decisions.site("split-segment", name, name, world.random.stream(`split(${name})`));
    split = { site, writes: 0 };
    splits.set(host, split);
  }
  return length < 2
    ? 0
    : Math.min(length - 1, split.site.value(split.writes++, splitProbability, length - 1));
}
