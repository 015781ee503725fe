import { FairQueue } from "../../base/fair-queue.ts";
import { NumberMap } from "../../base/number-map.ts";
import { kibibyte, type Micros, millisecond } from "../../base/units.ts";
import type { Clock, Timer } from "../../io/clock.ts";
import { DelayWindow, requestOverheadBytes, type Ticket } from "../../io/delay-window.ts";
import type { OutboundWire, WireNetwork } from "../../io/wire.ts";
import { fitsBatch, type OutgoingAdd } from "../protocol/add-batch.ts";
import {
  bookieProtocol,
  decodeResponse,
  encodeAddBatch,
  encodeOutgoingRequest,
  encodePieces,
  type OutgoingRequest,
  operationOf,
} from "../protocol/frames.ts";
import { addBatches, bookieIdentity } from "../protocol/request.ts";
import type { BookieResponse } from "../protocol/response.ts";
import type { Candidate } from "./bookie-identities.ts";

/**
 * @param response undefined if none arrived. The bookie may have executed the request, or may still do so. The adds of
 * a batch may share one, which has the ids of the first.
 */
export type ResponseHandler = (response: BookieResponse | undefined) => void;

interface PendingRequest {
  /** 0 until it is sent. */
  txnId: number;
  readonly request: OutgoingRequest;
  /** The size of an add; 0 for other requests. */
  readonly bytes: number;
  readonly timeout: Micros;
  /** The timeout counts from here: when it was issued or left the queue, or an earlier request was answered. */
  since: Micros;
  /** Set once a writer's add is sent. */
  ticket: Ticket | undefined;
  readonly onResponse: ResponseHandler;
}

/** The resolution of timeouts. */
const sweepInterval: Micros = 100 * millisecond;
/**
 * A bookie cannot respond while an entry is still arriving, so each such part of the largest one in flight gets a timeout.
 * By default that suffices for three copies on a link of 0.7 Mbit/s. A writer notices a single failed bookie sooner, by
 * comparing it with the others.
 */
const bytesPerTimeout = 128 * kibibyte;
/** With fewer requests in flight, an add is sent at once instead of waiting for others to share its frame. */
const batchingRequestsMin = 8;
/** A bookie stores nothing of a batch until all of it has arrived, so none exceeds the smallest window. */
const batchBytesMax = 32 * kibibyte;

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
 *
 * The adds of all writers share a window, and their ledgers take turns. Other requests bypass that queue. A timeout
 * measures silence: it starts again whenever the bookie answers a request that was sent earlier.
 *
 * If the bookie accepts batches, the adds of one turn share frames. A batch is built only when it is written to the
 * connection that has agreed to it. Everything that waits or is sent again is a single add.
 */
export class BookieLink {
  /** When a read, other than a long poll, last returned an entry. */
  entryReadAt: Micros = Number.NEGATIVE_INFINITY;
  private readonly ports: LinkPorts;
  private readonly options: LinkOptions;
  private wire: OutboundWire | undefined;
  /** Identifies the current connection, so that events from earlier ones are ignored. */
  private generation = 0;
  private isOpen = false;
  private isConnecting = false;
  /** The connection's send buffer is full. */
  private isFull = false;
  /** What the bookie has stated on the current connection. It is at least 1, which means no batches. */
  private batchAddsMax = 1;
  /** Requests that have passed or bypass the window, in order. They wait for the connection, or for `isSendDue`. */
  private unsent: PendingRequest[] = [];
  /** `unsent` is sent in the next turn. */
  private isSendDue = false;
  /** The size of the adds that have joined `unsent` since it was last sent. */
  private collectedBytes = 0;
  /** Writers' adds that wait for the connection or the window, by ledger id. */
  private readonly adds = new FairQueue<bigint, PendingRequest>();
  private readonly window = new DelayWindow();
  /** While no add is in flight, the queued ones fail at this time. */
  private addsDeadline: Micros = 0;
  /** The timeout of the first queued add. */
  private addTimeout: Micros = 0;
  private readonly waiting = new NumberMap<PendingRequest>();
  private nextTxnId = 1;
  private sweeper: Timer | undefined;
  /** The sweeper is waiting to close the idle connection. */
  private isIdle = false;
  /** When a connection was last established, or a response arrived. */
  private heardAt: Micros = Number.NEGATIVE_INFINITY;
  /** When a part of a response last arrived. */
  private receivingAt: Micros = Number.NEGATIVE_INFINITY;
  /** When a writer's add was last answered. */
  private addAnsweredAt: Micros = Number.NEGATIVE_INFINITY;
  /** The earliest request that has been answered since the last sweep, apart from long polls. */
  private earliestAnswered = Number.POSITIVE_INFINITY;

  constructor(ports: LinkPorts, options: LinkOptions) {
    this.ports = ports;
    this.options = options;
  }

  /** Changes whenever the connection does. */
  get connection(): number {
    return this.generation;
  }

  private get canSend(): boolean {
    return this.isOpen && !this.isFull;
  }

  /** @param onResponse is called once, asynchronously. */
  sendRequest(request: OutgoingRequest, timeout: Micros, onResponse: ResponseHandler): void {
    const since = this.ports.clock.monotonic();
    const bytes = request.type === "add" ? request.body.length + requestOverheadBytes : 0;
    const pending = { txnId: 0, request, bytes, timeout, since, ticket: undefined, onResponse };
    if (this.sweeper === undefined || this.isIdle) this.sweepAfter(sweepInterval, false);
    if (request.type === "add" && request.flag === undefined) {
      if (this.adds.size === 0) {
        if (this.canSend && this.window.hasRoom) return this.sendAdd(pending);
        this.addTimeout = timeout;
        this.addsDeadline = since + timeout;
      }
      this.adds.push(request.ledgerId, pending);
    } else {
      this.unsent.push(pending);
      this.sendUnsent();
    }
    if (!this.isOpen && !this.isConnecting) this.connect();
  }

  /** The size of a ledger's adds that wait for their turn. */
  queuedBytes(ledgerId: bigint): number {
    return this.adds.size === 0 ? 0 : this.adds.bytesOf(ledgerId);
  }

  /** The window, divided among the ledgers that wait for it. */
  get shareBytes(): number {
    return this.window.windowBytes / Math.max(1, this.adds.sourceCount);
  }

  /** Those adds complete without a response, and are never sent. */
  withdrawAdds(ledgerId: bigint): void {
    const withdrawn = this.adds.remove(ledgerId);
    if (withdrawn.length === 0) return;
    this.ports.clock.soon(() => {
      for (const { onResponse } of withdrawn) onResponse(undefined);
    });
  }

  /** Completes all pending requests without a response. */
  close(): void {
    // A bookie that is behind its ensemble still lacks acknowledged entries.
    this.releaseAdds(true);
    this.sendUnsent();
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
      let isEstablished = false;
      this.wire = this.ports.network.connect(address, bookieProtocol, {
        progress: () => {
          if (generation !== this.generation) return;
          if (isEstablished) this.receivingAt = this.ports.clock.monotonic();
          else this.resolving();
        },
        opened: () => {
          if (generation !== this.generation) return;
          isEstablished = true;
          this.heardAt = this.ports.clock.monotonic();
          const txnId = BigInt(this.nextTxnId++);
          const requested = bookieIdentity | addBatches;
          this.wire?.send(encodeOutgoingRequest({ type: "bookie-info", requested }, txnId));
        },
        frame: (frame) => {
          if (generation !== this.generation) return;
          const response = decoded(frame);
          if (response === undefined) return this.failAll();
          this.heardAt = this.ports.clock.monotonic();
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

  /** The bookie's name is still being resolved, which does not count against the bookie. */
  private resolving(): void {
    const now = this.ports.clock.monotonic();
    for (const pending of this.unsent) pending.since = now;
    this.addsDeadline = Math.max(this.addsDeadline, now + this.addTimeout);
  }

  private verify(address: string, response: BookieResponse): void {
    const { generation } = this;
    const isConnected = (): boolean => generation === this.generation;
    const accept = (): void => {
      if (!isConnected()) return;
      if (response.status === "EUA") return this.denyAll();
      const stated = response.type === "bookie-info" ? response.batchAddsMax : undefined;
      this.batchAddsMax = Math.max(1, Math.min(stated ?? 1, batchBytesMax / requestOverheadBytes));
      this.isOpen = true;
      this.isConnecting = false;
      this.flush();
    };
    this.options.verify({ address, response, isConnected, accept, reject: () => this.failAll() });
  }

  /** A bookie that denies the identity request denies every request. */
  private denyAll(): void {
    this.disconnect();
    for (const { request, onResponse } of this.takeUnsent())
      onResponse({ type: "bare", txnId: 0n, status: "EUA", operation: operationOf(request) });
  }

  private flush(): void {
    this.isFull = false;
    this.sendUnsent();
    this.releaseAdds();
  }

  private releaseAdds(ignoresWindow = false): void {
    while (this.canSend && (ignoresWindow || this.window.hasRoom)) {
      const pending = this.adds.shift();
      if (pending === undefined) return;
      this.sendAdd(pending);
    }
  }

  private sendAdd(pending: PendingRequest): void {
    pending.since = this.ports.clock.monotonic();
    pending.ticket = this.window.sent(pending.bytes, pending.since);
    this.unsent.push(pending);
    this.collectedBytes += pending.bytes;
    const isBusy = this.waiting.size >= batchingRequestsMin || this.isSendDue;
    if (this.batchAddsMax === 1 || !isBusy || this.collectedBytes + pending.bytes > batchBytesMax)
      this.sendUnsent();
    else this.sendSoon();
  }

  private sendSoon(): void {
    if (this.isSendDue) return;
    this.isSendDue = true;
    this.ports.clock.soon(() => {
      this.isSendDue = false;
      this.sendUnsent();
    });
  }

  private takeUnsent(): PendingRequest[] {
    const requests = this.unsent.splice(0);
    for (let add = this.adds.shift(); add !== undefined; add = this.adds.shift()) requests.push(add);
    for (const request of requests) this.abandon(request);
    return requests;
  }

  private abandon({ ticket }: PendingRequest): void {
    if (ticket !== undefined) this.window.abandoned(ticket);
  }

  /** Sends until the send buffer is full. */
  private sendUnsent(): void {
    const { unsent } = this;
    let sent = 0;
    this.collectedBytes = 0;
    while (this.canSend && sent < unsent.length) {
      const batch = this.batchAt(sent);
      const txnId = BigInt(this.nextTxnId);
      const { first, rest } = batch
        ? encodeAddBatch(batch, txnId)
        : encodePieces((unsent[sent] as PendingRequest).request, txnId);
      this.isFull = this.wire?.send(first, rest) !== true;
      if (this.isFull) break;
      for (const end = sent + (batch?.length ?? 1); sent < end; sent++) {
        const pending = unsent[sent] as PendingRequest;
        pending.txnId = this.nextTxnId++;
        this.waiting.set(pending.txnId, pending);
      }
    }
    if (sent > 0) this.unsent = unsent.slice(sent);
  }

  /** @returns the adds from this position of `unsent` on that can share a frame; undefined if no two can. */
  private batchAt(start: number): readonly OutgoingAdd[] | undefined {
    const adds: OutgoingAdd[] = [];
    let batchBytes = 0;
    for (let at = start; at < this.unsent.length && adds.length < this.batchAddsMax; at++) {
      const { request, bytes } = this.unsent[at] as PendingRequest;
      batchBytes += bytes;
      if (request.type !== "add" || batchBytes > batchBytesMax || !fitsBatch(adds[0] ?? request, request))
        break;
      adds.push(request);
    }
    return adds.length > 1 ? adds : undefined;
  }

  private receive(response: BookieResponse): void {
    const first = Number(response.txnId);
    const count = response.type === "add" ? (response.count ?? 1) : 1;
    if (count < 1 || count > this.batchAddsMax) return this.failAll();
    for (let n = 0; n < count; n++) this.complete(first + n, response);
  }

  private complete(txnId: number, response: BookieResponse): void {
    const pending = this.waiting.get(txnId);
    if (pending === undefined) return;
    this.waiting.delete(txnId);
    const { request, ticket } = pending;
    const isLongPoll = request.type === "read" && request.timeoutMs !== undefined;
    if (!isLongPoll && txnId < this.earliestAnswered) this.earliestAnswered = txnId;
    if (!isLongPoll && response.type === "read" && response.body !== undefined)
      this.entryReadAt = this.heardAt;
    if (ticket !== undefined) {
      this.addAnsweredAt = this.heardAt;
      this.addsDeadline = this.heardAt + pending.timeout;
      if (response.status === "EOK") this.window.completed(ticket, this.heardAt);
      else this.window.abandoned(ticket);
      this.releaseAdds();
    }
    pending.onResponse(response);
  }

  /** Disconnects, and completes all pending requests without a response. */
  private failAll(): void {
    this.disconnect();
    const waiting = this.waiting.values().sort((a, b) => a.txnId - b.txnId);
    for (const { txnId } of waiting) this.waiting.delete(txnId);
    for (const pending of waiting) this.abandon(pending);
    this.completeUnanswered([...waiting, ...this.takeUnsent()]);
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
      if (this.waiting.size + this.unsent.length + this.adds.size > 0) this.sweepAfter(sweepInterval, false);
      else if (this.wire !== undefined) this.sweepAfter(this.options.idleMax, true);
    });
  }

  private sweep(now: Micros): void {
    const { earliestAnswered, heardAt } = this;
    this.earliestAnswered = Number.POSITIVE_INFINITY;
    // One large response has been arriving for a while, and all others are behind it.
    const isReceiving = this.receivingAt > heardAt + sweepInterval;
    const bytes = this.waiting.values().reduce((largest, pending) => Math.max(largest, pending.bytes), 0);
    const timeouts = Math.max(1, bytes / bytesPerTimeout);
    const isExpired = ({ since, timeout }: PendingRequest): boolean => now - since >= timeouts * timeout;
    const expired: PendingRequest[] = [];
    for (const pending of this.waiting.values()) {
      if (isReceiving) pending.since = Math.max(pending.since, this.receivingAt);
      if (pending.txnId > earliestAnswered) pending.since = Math.max(pending.since, heardAt);
      if (isExpired(pending) && this.waiting.delete(pending.txnId)) expired.push(pending);
    }
    const hasProgressed = Number.isFinite(earliestAnswered);
    for (const pending of this.unsent) {
      if (hasProgressed) pending.since = Math.max(pending.since, heardAt);
      if (isExpired(pending)) expired.push(pending);
    }
    if (expired.length > 0) this.unsent = this.unsent.filter((pending) => !isExpired(pending));
    for (const pending of expired) this.abandon(pending);
    // A silent bookie is down or partitioned, and one that answers no add has a stalled journal. The next request
    // reconnects, so that no copy of a request queues behind the original.
    const isSilent = expired.some(({ since, ticket }) => (ticket ? this.addAnsweredAt : heardAt) <= since);
    const cannotSend = this.adds.size > 0 && (!this.isOpen || this.isFull) && this.window.inFlightBytes === 0;
    if (isSilent || (cannotSend && now >= this.addsDeadline)) this.failAll();
    else this.releaseAdds();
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
