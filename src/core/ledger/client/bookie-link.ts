import { NumberMap } from "../../base/number-map.ts";
import { type Micros, millisecond } from "../../base/units.ts";
import type { Clock, Timer } from "../../io/clock.ts";
import type { OutboundWire, WireNetwork } from "../../io/wire.ts";
import {
  bookieProtocol,
  decodeResponse,
  encodeOutgoingRequest,
  encodePieces,
  type OutgoingRequest,
  operationOf,
} from "../protocol/frames.ts";
import { bookieIdentity } from "../protocol/request.ts";
import type { BookieResponse } from "../protocol/response.ts";
import type { Candidate } from "./bookie-identities.ts";

/**
 * @param response undefined if none arrived. The bookie may have executed the request, or may still do so.
 */
export type ResponseHandler = (response: BookieResponse | undefined) => void;

interface PendingRequest {
  /** 0 until it is sent. */
  txnId: number;
  readonly request: OutgoingRequest;
  /** The link's `activity` when the request was issued. */
  readonly activity: number;
  readonly deadline: Micros;
  readonly onResponse: ResponseHandler;
}

/** The resolution of timeouts. */
const sweepInterval: Micros = 100 * millisecond;

export interface LinkPorts {
  readonly clock: Clock;
  readonly network: WireNetwork;
}

export interface LinkOptions {
  readonly idleMax: Micros;
  /** Resolves the bookie's address; undefined if it is unknown. */
  resolve(done: (address: string | undefined) => void): void;
  /** Decides whether the server at that address is the bookie. */
  verify(candidate: Candidate): void;
  /** Called before a request completes without a response. */
  unanswered(): void;
}

/**
 * The connection to one bookie. Requests wait until it is open and the server's identity is verified, because an
 * add or a fence must not even reach another bookie. If the connection breaks, all pending requests complete
 * without a response, and the next request reconnects. Late responses on an earlier connection are ignored.
 */
export class BookieLink {
  private readonly ports: LinkPorts;
  private readonly options: LinkOptions;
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
  /** The sweeper is waiting to close the idle connection. */
  private isIdle = false;
  /** Counts established connections and responses. */
  private activity = 0;

  constructor(ports: LinkPorts, options: LinkOptions) {
    this.ports = ports;
    this.options = options;
  }

  /** Changes whenever the connection does. */
  get connection(): number {
    return this.generation;
  }

  /** @param onResponse is called once, asynchronously. */
  sendRequest(request: OutgoingRequest, timeout: Micros, onResponse: ResponseHandler): void {
    const deadline = this.ports.clock.monotonic() + timeout;
    const pending = { txnId: 0, request, activity: this.activity, deadline, onResponse };
    if (this.sweeper === undefined || this.isIdle) this.sweepAfter(sweepInterval, false);
    if (this.isOpen && !this.isFull && this.send(pending)) return;
    this.unsent.push(pending);
    if (!this.isOpen && !this.isConnecting) this.connect();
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
    this.options.resolve((address) => {
      if (generation !== this.generation) return;
      if (address === undefined) return this.failAll();
      let greeting: BookieResponse | undefined;
      this.wire = this.ports.network.connect(address, bookieProtocol, {
        opened: () => {
          if (generation !== this.generation) return;
          this.activity += 1;
          const txnId = BigInt(this.nextTxnId++);
          this.wire?.send(encodeOutgoingRequest({ type: "bookie-info", requested: bookieIdentity }, txnId));
        },
        frame: (frame) => {
          if (generation !== this.generation) return;
          const response = decoded(frame);
          if (response === undefined) return this.failAll();
          this.activity += 1;
          if (greeting !== undefined) return this.receive(response);
          greeting = response;
          this.verify(address, response);
        },
        drained: () => {
          if (generation === this.generation && this.isOpen) this.flush();
        },
        closed: () => {
          // A bookie closes the connection after a denial, which the callers receive once it is verified.
          if (generation === this.generation && greeting?.status !== "EUA") this.failAll();
        },
      });
    });
  }

  private verify(address: string, response: BookieResponse): void {
    const { generation } = this;
    const isConnected = (): boolean => generation === this.generation;
    const accept = (): void => {
      if (!isConnected()) return;
      if (response.status === "EUA") return this.denyAll();
      this.isOpen = true;
      this.isConnecting = false;
      this.flush();
    };
    this.options.verify({ address, response, isConnected, accept, reject: () => this.failAll() });
  }

  /** A bookie that denies the identity request denies every request. */
  private denyAll(): void {
    this.disconnect();
    for (const { request, onResponse } of this.unsent.splice(0))
      onResponse({ type: "bare", txnId: 0n, status: "EUA", operation: operationOf(request) });
  }

  private flush(): void {
    let sent = 0;
    this.isFull = false;
    for (const pending of this.unsent) {
      if (!this.send(pending)) break;
      sent += 1;
    }
    if (sent > 0) this.unsent.splice(0, sent);
  }

  /** @returns false if the send buffer is full. */
  private send(pending: PendingRequest): boolean {
    const txnId = this.nextTxnId;
    const { first, rest } = encodePieces(pending.request, BigInt(txnId));
    this.isFull = this.wire?.send(first, rest) !== true;
    if (this.isFull) return false;
    this.nextTxnId += 1;
    pending.txnId = txnId;
    this.waiting.set(txnId, pending);
    return true;
  }

  private receive(response: BookieResponse): void {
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
    this.completeUnanswered(ended);
  }

  private completeUnanswered(requests: readonly PendingRequest[]): void {
    for (const { onResponse } of requests) {
      this.options.unanswered();
      onResponse(undefined);
    }
  }

  private sweepAfter(delay: Micros, isIdle: boolean): void {
    const { clock } = this.ports;
    this.sweeper?.cancel();
    this.isIdle = isIdle;
    this.sweeper = clock.at(clock.monotonic() + delay, () => {
      this.sweeper = undefined;
      if (isIdle) return this.disconnect();
      this.sweep(clock.monotonic());
      if (this.sweeper !== undefined) return;
      if (this.waiting.size > 0 || this.unsent.length > 0) this.sweepAfter(sweepInterval, false);
      else if (this.wire !== undefined) this.sweepAfter(this.options.idleMax, true);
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
      for (const pending of this.unsent) if (pending.deadline <= now) expired.push(pending);
      this.unsent = this.unsent.filter(({ deadline }) => deadline > now);
    }
    // A bookie that has been silent since an expired request was issued is down or partitioned. The next
    // request reconnects.
    if (expired.some(({ activity }) => activity === this.activity)) this.failAll();
    this.completeUnanswered(expired);
  }
}

/** @returns undefined if the peer does not speak the bookie protocol. */
function decoded(frame: Uint8Array): BookieResponse | undefined {
  try {
    return decodeResponse(frame);
  } catch {
    return undefined;
  }
}
