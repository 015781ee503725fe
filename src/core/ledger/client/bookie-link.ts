import { NumberMap } from "../../base/number-map.ts";
import type { Micros } from "../../base/units.ts";
import { millisecond } from "../../base/units.ts";
import type { Clock, Timer } from "../../io/clock.ts";
import type { DialledWire, WireNetwork } from "../../io/wire.ts";
import type { Question } from "../protocol/frames.ts";
import { bookieProtocol, decodeResponse, encodeQuestion } from "../protocol/frames.ts";
import type { BookieResponse } from "../protocol/response.ts";

/**
 * @param response undefined if none arrived. The bookie may have executed the request, or may still do so.
 */
export type Answered = (answer: BookieResponse | undefined) => void;

interface Asked {
  /** 0 until it is sent. */
  txnId: number;
  readonly question: Question;
  /** The request's body, if it is already encoded. */
  readonly part: Uint8Array | undefined;
  readonly since: Micros;
  readonly deadline: Micros;
  readonly answered: Answered;
}

/** The resolution of timeouts. */
const sweepInterval: Micros = 100 * millisecond;

const nothing: Uint8Array = new Uint8Array(0);

export interface LinkPorts {
  readonly clock: Clock;
  readonly network: WireNetwork;
}

/**
 * The connection to one bookie. Requests wait while it connects. If it breaks, all pending requests complete
 * without a response, and the next request reconnects. Late responses on an earlier connection are ignored.
 */
export class BookieLink {
  private readonly ports: LinkPorts;
  private readonly idleMax: Micros;
  /** Resolves the bookie's address; undefined if it is unknown. */
  private readonly resolve: (done: (address: string | undefined) => void) => void;
  private wire: DialledWire | undefined;
  /** Identifies the current connection, so that events from earlier ones are ignored. */
  private dial = 0;
  private isOpen = false;
  private isDialling = false;
  /** The connection's send buffer is full. */
  private isFull = false;
  private unsent: Asked[] = [];
  private readonly waiting = new NumberMap<Asked>();
  private nextTxnId = 1;
  private sweeper: Timer | undefined;
  /** When the connection opened or last received a response. */
  private heardAt: Micros = 0;

  constructor(
    ports: LinkPorts,
    idleMax: Micros,
    resolve: (done: (address: string | undefined) => void) => void,
  ) {
    this.ports = ports;
    this.idleMax = idleMax;
    this.resolve = resolve;
  }

  /** @param onResponse is called once, asynchronously. */
  ask(question: Question, timeout: Micros, answered: Answered, part?: Uint8Array): void {
    const since = this.ports.clock.monotonic();
    this.unsent.push({ txnId: 0, question, part, since, deadline: since + timeout, answered });
    if (this.waiting.size === 0 && this.unsent.length === 1) this.sweepAfter(sweepInterval);
    if (this.isOpen && !this.isFull) this.flush();
    else if (!this.isOpen && !this.isDialling) this.connect();
  }

  /** Completes all pending requests without a response. */
  close(): void {
    this.sweeper?.cancel();
    this.sweeper = undefined;
    this.broken();
  }

  private hangUp(): void {
    this.dial += 1;
    this.isOpen = false;
    this.isDialling = false;
    this.isFull = false;
    this.wire?.close();
    this.wire = undefined;
  }

  private connect(): void {
    this.isDialling = true;
    this.dial += 1;
    const dial = this.dial;
    this.resolve((address) => {
      if (dial !== this.dial) return;
      if (address === undefined) return this.broken();
      this.wire = this.ports.network.connect(address, bookieProtocol, {
        opened: () => {
          if (dial !== this.dial) return;
          this.isOpen = true;
          this.isDialling = false;
          this.heardAt = this.ports.clock.monotonic();
          this.flush();
        },
        frame: (frame) => {
          if (dial === this.dial) this.receive(frame);
        },
        drained: () => {
          if (dial === this.dial) this.flush();
        },
        closed: () => {
          if (dial === this.dial) this.broken();
        },
      });
    });
  }

  private flush(): void {
    let sent = 0;
    this.isFull = false;
    for (const asked of this.unsent) {
      const txnId = this.nextTxnId;
      this.isFull = !this.send(asked, BigInt(txnId));
      if (this.isFull) break;
      this.nextTxnId += 1;
      asked.txnId = txnId;
      this.waiting.set(txnId, asked);
      sent += 1;
    }
    if (sent > 0) this.unsent.splice(0, sent);
  }

  private send({ question, part }: Asked, txnId: bigint): boolean {
    const { wire } = this;
    if (wire === undefined) return false;
    if (part === undefined) return wire.send(encodeQuestion(question, txnId));
    // The encoded body is shared by all bookies that receive this request.
    return wire.send(encodeQuestion(question, txnId, nothing), [part]);
  }

  private receive(frame: Uint8Array): void {
    let response: BookieResponse;
    try {
      response = decodeResponse(frame);
    } catch {
      // The peer does not speak the bookie protocol.
      return this.broken();
    }
    this.heardAt = this.ports.clock.monotonic();
    const txnId = Number(response.txnId);
    const asked = this.waiting.get(txnId);
    if (asked === undefined) return;
    this.waiting.delete(txnId);
    asked.answered(response);
  }

  /** Disconnects, and completes all pending requests without a response. */
  private broken(): void {
    this.hangUp();
    const waiting = this.waiting.values().sort((a, b) => a.txnId - b.txnId);
    for (const { txnId } of waiting) this.waiting.delete(txnId);
    const ended = [...waiting, ...this.unsent];
    this.unsent = [];
    for (const { answered } of ended) answered(undefined);
  }

  private sweepAfter(delay: Micros): void {
    const { clock } = this.ports;
    this.sweeper?.cancel();
    this.sweeper = clock.at(clock.monotonic() + delay, () => {
      this.sweeper = undefined;
      this.sweep(clock.monotonic());
      if (this.sweeper !== undefined) return;
      if (this.waiting.size > 0 || this.unsent.length > 0) this.sweepAfter(sweepInterval);
      else if (this.wire !== undefined) this.sweepAfter(this.idleMax);
    });
  }

  private sweep(now: Micros): void {
    const late: Asked[] = [];
    for (const asked of this.waiting.values()) {
      if (asked.deadline > now) continue;
      this.waiting.delete(asked.txnId);
      late.push(asked);
    }
    if (this.unsent.some(({ deadline }) => deadline <= now)) {
      late.push(...this.unsent.filter(({ deadline }) => deadline <= now));
      this.unsent = this.unsent.filter(({ deadline }) => deadline > now);
    }
    // A bookie that has been silent since an expired request was issued is down or partitioned. The next
    // request reconnects.
    const isSilent = late.some(({ since }) => since >= this.heardAt);
    if (isSilent) this.broken();
    else if (this.waiting.size === 0 && this.unsent.length === 0 && now - this.heardAt >= this.idleMax)
      this.hangUp();
    for (const { answered } of late) answered(undefined);
  }
}
