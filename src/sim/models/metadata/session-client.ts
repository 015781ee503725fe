import { ByteReader, ByteWriter } from "../../../core/base/bytes.ts";
import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import type { Timer } from "../../../core/io/clock.ts";
import type { Address } from "../../../core/io/network.ts";
import type { OutboundWire } from "../../../core/io/wire.ts";
import { operations, reservedXids, zookeeperProtocol } from "../../../core/metadata/codes.ts";
import {
  type ConnectResponse,
  connectRequest,
  connectResponse,
  replyHeader,
  type WatcherEvent,
  watcherEvent,
} from "../../../core/metadata/records.ts";
import { ServerList } from "../../../core/metadata/server-list.ts";
import { probeWord, ServerWatchdog } from "../../../core/metadata/server-watchdog.ts";
import type { ClientHost } from "../../engine/scenario.ts";

const responseTimeoutMin: Micros = 3 * second;
const reconnectDelay: Micros = 100 * millisecond;
const fresh = { sessionId: 0n, passwd: new Uint8Array(16) };

export type SessionHost = Pick<ClientHost, "clock" | "random" | "wire" | "process">;

/** A server's response. */
export interface SessionResponse {
  /** One of ZooKeeper's error codes; 0 for success. */
  readonly err: number;
  /** The last transaction that the server had applied; for a write, the write's own. */
  readonly zxid: number;
  readonly body: ByteReader;
}

export interface SessionEvents {
  /** A session is open on a new connection. Earlier requests in flight will get no response. */
  ready(sessionId: bigint, isNew: boolean): void;
  /** A server reported that the session has expired. */
  expired(): void;
  /**
   * A server responded to a request sent at `sentAt`, so the session is valid for a full timeout from then.
   */
  heard(sentAt: Micros): void;
  event(event: WatcherEvent): void;
  /** The connection has ended. Requests in flight will get no response. */
  lost?(): void;
}

/**
 * A ZooKeeper client that may pipeline its requests. If its connection breaks or its server stops responding,
 * it reconnects to another server and resumes its session, unless that has expired.
 */
export class SessionClient {
  /**
   * The last transaction whose effects this client may have seen. A server that has not applied it must not
   * respond.
   */
  lastZxid = 0;
  private readonly host: SessionHost;
  readonly servers: ServerList;
  private readonly timeoutMs: number;
  private readonly now: () => Micros;
  private readonly events: SessionEvents;
  private session: Pick<ConnectResponse, "sessionId" | "passwd"> = fresh;
  private wire: OutboundWire | undefined;
  /** One for each request without a response, oldest first. */
  private pending: ((r: ByteReader) => void)[] = [];
  /** The requests for which the send buffer has had no space. */
  private unsent: Uint8Array[] = [];
  private reconnectTimer: Timer | undefined;
  private readonly watchdog: ServerWatchdog;
  private readonly waitsWhileResponding: boolean;
  private heardAt: Micros = Number.NEGATIVE_INFINITY;
  private xid = 0;
  /** Whether the current connection has a session. */
  private isOpen = false;

  constructor(options: {
    readonly host: SessionHost;
    readonly servers: readonly Address[];
    readonly timeoutMs: number;
    /** As in Apache's client, a request does not time out while the server responds to earlier ones. */
    readonly waitsWhileResponding?: boolean;
    /** True simulated time, without any machine's clock skew. */
    readonly now: () => Micros;
    readonly events: SessionEvents;
  }) {
    this.host = options.host;
    this.servers = new ServerList(options.servers, options.host.random.draw("server", 0));
    this.timeoutMs = options.timeoutMs;
    this.waitsWhileResponding = options.waitsWhileResponding === true;
    this.now = options.now;
    this.watchdog = new ServerWatchdog(options.host.clock, options.host.random);
    this.events = options.events;
  }

  connect(): void {
    const address = this.servers.next();
    const wire = this.host.wire.connect(address, zookeeperProtocol, {
      opened: () => {
        if (wire === this.wire) this.handshake();
      },
      progress: () => {
        if (wire === this.wire) this.heardAt = this.host.clock.monotonic();
      },
      frame: (frame) => {
        if (wire === this.wire) this.frame(frame);
      },
      drained: () => {
        if (wire === this.wire) this.flush(wire);
      },
      closed: () => this.lose(wire, reconnectDelay),
    });
    this.wire = wire;
    this.isOpen = false;
    this.pending = [];
    this.unsent = [];
    this.armTimeout(wire, () => !this.isOpen && this.pending.length === 0);
    this.watchdog.watch({
      isWaiting: () => this.servers.hasSeveral && (!this.isOpen || this.pending.length > 0),
      probe: (done) => this.probe(address, done),
      leave: () => this.leave(0),
    });
  }

  private probe(address: Address, done: (response: string) => void): () => void {
    const wire: OutboundWire = this.host.wire.connect(address, zookeeperProtocol, {
      opened: () => wire.sendWord(probeWord),
      frame: (chunk) => done(new TextDecoder().decode(chunk)),
      drained: () => undefined,
      closed: () => done(""),
    });
    return () => wire.close();
  }

  /** Breaks the connection, and reconnects after `span`. */
  leave(span: Micros): void {
    const { wire } = this;
    if (wire === undefined) return;
    this.lose(wire, span);
    wire.close();
  }

  private frame(frame: Uint8Array): void {
    this.watchdog.heard();
    this.heardAt = this.host.clock.monotonic();
    const isEvent = this.isOpen && (new ByteReader(frame).u32() | 0) === reservedXids.event;
    if (!isEvent) return this.pending.shift()?.(new ByteReader(frame));
    const r = new ByteReader(frame);
    replyHeader.get(r);
    this.events.event(watcherEvent.get(r));
  }

  /** Sends a request. Call it after `ready` or a response. */
  sendRequest(type: number, put: (w: ByteWriter) => void, done: (response: SessionResponse) => void): void {
    if (!this.isOpen) return;
    this.xid += 1;
    const sentAt = this.now();
    this.send(
      (w) => {
        w.u32(type === operations.ping ? reservedXids.ping : this.xid).u32(type);
        put(w);
      },
      (body) => {
        const { err, zxid } = replyHeader.get(body);
        this.events.heard(sentAt);
        if (type === operations.closeSession) this.session = fresh;
        done({ err, zxid: Number(zxid), body });
      },
    );
  }

  private handshake(): void {
    const asked = { protocolVersion: 0, lastZxidSeen: BigInt(this.lastZxid), timeOut: this.timeoutMs };
    const isNew = this.session === fresh;
    const sentAt = this.now();
    this.send(
      (w) => connectRequest.put(w, { ...asked, ...this.session }),
      (r) => {
        const { sessionId, passwd } = connectResponse.get(r);
        if (sessionId === 0n) {
          // The next connection will request a new session.
          this.session = fresh;
          return this.events.expired();
        }
        this.session = { sessionId, passwd };
        this.isOpen = true;
        this.events.ready(sessionId, isNew);
        this.events.heard(sentAt);
      },
    );
  }

  private send(put: (w: ByteWriter) => void, onResponse: (r: ByteReader) => void): void {
    const { wire } = this;
    if (wire === undefined) return;
    const w = new ByteWriter();
    put(w);
    this.watchdog.sending();
    this.pending.push(onResponse);
    if (this.unsent.push(w.finish()) === 1) this.flush(wire);
    this.armTimeout(wire, () => this.pending.includes(onResponse));
  }

  private flush(wire: OutboundWire): void {
    while (this.unsent[0] !== undefined && wire.send(this.unsent[0])) this.unsent.shift();
  }

  /** Disconnects from a server that does not respond in time. */
  private armTimeout(wire: OutboundWire, isWaiting: () => boolean): void {
    const { clock } = this.host;
    const timeout = Math.max(responseTimeoutMin, Math.floor((this.timeoutMs * millisecond * 2) / 3));
    const check = (): void => {
      if (wire !== this.wire || !isWaiting()) return;
      const silentAt = this.heardAt + timeout;
      if (this.waitsWhileResponding && clock.monotonic() < silentAt) clock.at(silentAt, check);
      else this.leave(reconnectDelay);
    };
    clock.at(clock.monotonic() + timeout, check);
  }

  private lose(wire: OutboundWire, span: Micros): void {
    if (wire !== this.wire) return;
    this.wire = undefined;
    this.watchdog.stop();
    this.isOpen = false;
    const { clock } = this.host;
    this.reconnectTimer = clock.at(clock.monotonic() + span, () => this.connect());
    this.events.lost?.();
  }

  /** Disconnects for good. */
  close(): void {
    this.leave(0);
    this.reconnectTimer?.cancel();
  }

  /** Reconnects immediately, if disconnected. */
  reconnectNow(): void {
    if (this.wire !== undefined) return;
    this.reconnectTimer?.cancel();
    this.connect();
  }
}
