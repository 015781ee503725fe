import { NumberMap } from "../../base/number-map.ts";
import type { Micros } from "../../base/units.ts";
import { millisecond } from "../../base/units.ts";
import type { Clock, Timer } from "../../io/clock.ts";
import type { OutboundWire, WireNetwork } from "../../io/wire.ts";
import type { OutgoingRequest } from "../protocol/frames.ts";
import { bookieProtocol, decodeResponse, encodeOutgoingRequest } from "../protocol/frames.ts";
import type { BookieResponse } from "../protocol/response.ts";

/**
 * @param response undefined if none arrived. The bookie may have executed the request, or may still do so.
 */
export type ResponseHandler = (response: BookieResponse | undefined) => void;

interface PendingRequest {
  /** 0 until it is sent. */
  txnId: number;
  readonly request: OutgoingRequest;
  /** The request's body, if it is already encoded. */
  readonly part: Uint8Array | undefined;
  readonly since: Micros;
  readonly deadline: Micros;
  readonly onResponse: ResponseHandler;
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
  private wire: OutboundWire | undefined;
  /** Identifies the current connection, so that events from earlier ones are ignored. */
  private generation = 0;
  private isOpen = false;
  private isConnecting = false;
  /** The connection's send buffer is full. */
  private isFull = false;
  private unsent: PendingRequest[] = [];
  private readonly waiting = new NumberMap<PendingRequest>();
  private nextTxnId = 1;
  private sweeper: Timer | undefined;
  /** When the connection opened or last received a response. */
  private lastActivityAt: Micros = 0;

  constructor(
    ports: LinkPorts,
    idleMax: Micros,
    resolve: (done: (address: string | undefined) => void) => void,
  ) {
    this.ports = ports;
    this.idleMax = idleMax;
    this.resolve = resolve;
  }

  /** Changes whenever the connection does. */
  get connection(): number {
    return this.generation;
  }

  /** @param onResponse is called once, asynchronously. */
  sendRequest(
    request: OutgoingRequest,
    timeout: Micros,
    onResponse: ResponseHandler,
    part?: Uint8Array,
  ): void {
    const since = this.ports.clock.monotonic();
    this.unsent.push({ txnId: 0, request, part, since, deadline: since + timeout, onResponse });
    if (this.waiting.size === 0 && this.unsent.length === 1) this.sweepAfter(sweepInterval);
    if (this.isOpen && !this.isFull) this.flush();
    else if (!this.isOpen && !this.isConnecting) this.connect();
  }

  /** Completes all pending requests without a response. */
  close(): void {
    this.sweeper?.cancel();
    this.sweeper = undefined;
    this.failAll();
  }

  private disconnect(): void {
    this.generation += 1;
    this.isOpen = false;
    this.isConnecting = false;
    this.isFull = false;
    this.wire?.close();
    this.wire = undefined;
  }

  private connect(): void {
    this.isConnecting = true;
    this.generation += 1;
    const generation = this.generation;
    this.resolve((address) => {
      if (generation !== this.generation) return;
      if (address === undefined) return this.failAll();
      this.wire = this.ports.network.connect(address, bookieProtocol, {
        opened: () => {
          if (generation !== this.generation) return;
          this.isOpen = true;
          this.isConnecting = false;
          this.lastActivityAt = this.ports.clock.monotonic();
          this.flush();
        },
        frame: (frame) => {
          if (generation === this.generation) this.receive(frame);
        },
        drained: () => {
          if (generation === this.generation) this.flush();
        },
        closed: () => {
          if (generation === this.generation) this.failAll();
        },
      });
    });
  }

  private flush(): void {
    let sent = 0;
    this.isFull = false;
    for (const pending of this.unsent) {
      const txnId = this.nextTxnId;
      this.isFull = !this.send(pending, BigInt(txnId));
      if (this.isFull) break;
      this.nextTxnId += 1;
      pending.txnId = txnId;
      this.waiting.set(txnId, pending);
      sent += 1;
    }
    if (sent > 0) this.unsent.splice(0, sent);
  }

  private send({ request, part }: PendingRequest, txnId: bigint): boolean {
    const { wire } = this;
    if (wire === undefined) return false;
    if (part === undefined) return wire.send(encodeOutgoingRequest(request, txnId));
    // The encoded body is shared by all bookies that receive this request.
    return wire.send(encodeOutgoingRequest(request, txnId, nothing), [part]);
  }

  private receive(frame: Uint8Array): void {
    let response: BookieResponse;
    try {
      response = decodeResponse(frame);
    } catch {
      // The peer does not speak the bookie protocol.
      return this.failAll();
    }
    this.lastActivityAt = this.ports.clock.monotonic();
    const txnId = Number(response.txnId);
    const pending = this.waiting.get(txnId);
    if (pending === undefined) return;
    this.waiting.delete(txnId);
    pending.onResponse(response);
  }

  /** Disconnects, and completes all pending requests without a response. */
  private failAll(): void {
    this.disconnect();
    const waiting = this.waiting.values().sort((a, b) => a.txnId - b.txnId);
    for (const { txnId } of waiting) this.waiting.delete(txnId);
    const ended = [...waiting, ...this.unsent];
    this.unsent = [];
    for (const { onResponse } of ended) onResponse(undefined);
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
    const expired: PendingRequest[] = [];
    for (const pending of this.waiting.values()) {
      if (pending.deadline > now) continue;
      this.waiting.delete(pending.txnId);
      expired.push(pending);
    }
    if (this.unsent.some(({ deadline }) => deadline <= now)) {
      expired.push(...this.unsent.filter(({ deadline }) => deadline <= now));
      this.unsent = this.unsent.filter(({ deadline }) => deadline > now);
    }
    // A bookie that has been silent since an expired request was issued is down or partitioned. The next
    // request reconnects.
    const isSilent = expired.some(({ since }) => since >= this.lastActivityAt);
    if (isSilent) this.failAll();
    else if (this.waiting.size === 0 && this.unsent.length === 0 && now - this.lastActivityAt >= this.idleMax)
      this.disconnect();
    for (const { onResponse } of expired) onResponse(undefined);
  }
}
