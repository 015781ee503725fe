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

/** What a server said. */
export interface Answer {
  /** One of ZooKeeper's error codes; 0 for success. */
  readonly err: number;
  /** The last transaction that the server had applied; of a write, its own. */
  readonly zxid: number;
  readonly body: ByteReader;
}

export interface SessionEvents {
  /** A session is open on a new connection. What was under way before is answered no more. */
  ready(sessionId: bigint, isNew: boolean): void;
  /** A server said that the session is over. */
  expired(): void;
  /** A server answered what was asked at `askedAt`: from then on the session lives for its time-out. */
  heard(askedAt: Micros): void;
  event(event: WatcherEvent): void;
}

/**
 * A client that speaks ZooKeeper's protocol and may pipeline its requests. When its connection breaks, or a server is silent for
 * long, it goes on at another one, with the same session for as long as that lives.
 */
export class SessionClient {
  /** The last transaction of which this client may have seen effects. No server that is behind it may answer. */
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
  /** Whether the present connection has its session. */
  private isOpen = false;

  constructor(options: {
    readonly host: ClientHost;
    readonly servers: readonly Address[];
    readonly timeoutMs: number;
    /** Simulated time, which no machine's clock has. */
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

  /** Breaks the connection, and comes back after a while. */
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

  /** Asks for something, after `ready` or an answer. */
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
          // The next connection asks for another one.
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

  /** Gives a server up that has not answered in time. */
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

  /** Comes back at once, if it is away. */
  comeBack(): void {
    if (this.wire !== undefined) return;
    this.away?.cancel();
    this.connect();
  }
}
