import { ByteReader, ByteWriter } from "../../core/base/bytes.ts";
import type { Micros } from "../../core/base/units.ts";
import { millisecond, second } from "../../core/base/units.ts";
import type { Timer } from "../../core/io/clock.ts";
import type { Address } from "../../core/io/network.ts";
import type { DialledWire } from "../../core/io/wire.ts";
import { operations, reservedXids, zookeeperProtocol } from "../../core/metadata/codes.ts";
import type { ConnectResponse, WatcherEvent } from "../../core/metadata/records.ts";
import { connectRequest, connectResponse, replyHeader, watcherEvent } from "../../core/metadata/records.ts";
import type { ClientHost } from "../scenario.ts";

const answerWithin: Micros = 3 * second;
const redialAfter: Micros = 100 * millisecond;
const fresh = { sessionId: 0n, passwd: new Uint8Array(16) };

/** A server's response. */
export interface Answer {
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
  heard(askedAt: Micros): void;
  event(event: WatcherEvent): void;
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
  private readonly host: ClientHost;
  private readonly servers: readonly Address[];
  private readonly timeoutMs: number;
  private readonly now: () => Micros;
  private readonly events: SessionEvents;
  private session: Pick<ConnectResponse, "sessionId" | "passwd"> = fresh;
  private wire: DialledWire | undefined;
  /** One for each request without a response, oldest first. */
  private unanswered: ((r: ByteReader) => void)[] = [];
  private away: Timer | undefined;
  private xid = 0;
  private dials = 0;
  /** Whether the current connection has a session. */
  private isOpen = false;

  constructor(options: {
    readonly host: ClientHost;
    readonly servers: readonly Address[];
    readonly timeoutMs: number;
    /** True simulated time, without any machine's clock skew. */
    readonly now: () => Micros;
    readonly events: SessionEvents;
  }) {
    this.host = options.host;
    this.servers = options.servers;
    this.timeoutMs = options.timeoutMs;
    this.now = options.now;
    this.events = options.events;
  }

  connect(): void {
    const at = this.host.random.draw("server", this.dials++) % this.servers.length;
    const wire = this.host.wire.connect(this.servers[at] ?? "", zookeeperProtocol, {
      opened: () => {
        if (wire === this.wire) this.greet();
      },
      frame: (frame) => {
        if (wire === this.wire) this.frame(frame);
      },
      drained: () => undefined,
      closed: () => this.lose(wire, redialAfter),
    });
    this.wire = wire;
    this.isOpen = false;
    this.unanswered = [];
    this.limit(wire, () => !this.isOpen && this.unanswered.length === 0);
  }

  /** Breaks the connection, and reconnects after `span`. */
  leave(span: Micros): void {
    const { wire } = this;
    if (wire === undefined) return;
    this.lose(wire, span);
    wire.close();
  }

  private frame(frame: Uint8Array): void {
    const isEvent = this.isOpen && (new ByteReader(frame).u32() | 0) === reservedXids.event;
    if (!isEvent) return this.unanswered.shift()?.(new ByteReader(frame));
    const r = new ByteReader(frame);
    replyHeader.get(r);
    this.events.event(watcherEvent.get(r));
  }

  /** Sends a request. Call it after `ready` or a response. */
  ask(type: number, put: (w: ByteWriter) => void, done: (answer: Answer) => void): void {
    if (!this.isOpen) return;
    this.xid += 1;
    const askedAt = this.now();
    this.send(
      (w) => {
        w.u32(type === operations.ping ? reservedXids.ping : this.xid).u32(type);
        put(w);
      },
      (body) => {
        const { err, zxid } = replyHeader.get(body);
        this.events.heard(askedAt);
        if (type === operations.closeSession) this.session = fresh;
        done({ err, zxid: Number(zxid), body });
      },
    );
  }

  private greet(): void {
    const asked = { protocolVersion: 0, lastZxidSeen: BigInt(this.lastZxid), timeOut: this.timeoutMs };
    const isNew = this.session === fresh;
    const askedAt = this.now();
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
        this.events.heard(askedAt);
      },
    );
  }

  private send(put: (w: ByteWriter) => void, answered: (r: ByteReader) => void): void {
    const { wire } = this;
    if (wire === undefined) return;
    const w = new ByteWriter();
    put(w);
    this.unanswered.push(answered);
    wire.send(w.finish());
    this.limit(wire, () => this.unanswered.includes(answered));
  }

  /** Disconnects from a server that does not respond in time. */
  private limit(wire: DialledWire, isWaiting: () => boolean): void {
    const { clock } = this.host;
    clock.at(clock.monotonic() + answerWithin, () => {
      if (wire === this.wire && isWaiting()) this.leave(redialAfter);
    });
  }

  private lose(wire: DialledWire, span: Micros): void {
    if (wire !== this.wire) return;
    this.wire = undefined;
    this.isOpen = false;
    const { clock } = this.host;
    this.away = clock.at(clock.monotonic() + span, () => this.connect());
  }

  /** Reconnects immediately, if disconnected. */
  comeBack(): void {
    if (this.wire !== undefined) return;
    this.away?.cancel();
    this.connect();
  }
}
