import { type Micros, millisecond } from "../../../../core/base/units.ts";
import type { Clock } from "../../../../core/io/clock.ts";
import type { AcceptedEvents, WireConnection } from "../../../../core/io/wire.ts";
import type { BookieLimits } from "../../../../core/ledger/bookie/limits.ts";
import { splitBatch } from "../../../../core/ledger/protocol/add-batch.ts";
import {
  decodeRequestOrBatch,
  decodeResponse,
  encodeResponse,
} from "../../../../core/ledger/protocol/frames.ts";
import type { BookieRequest } from "../../../../core/ledger/protocol/request.ts";
import type { AddResponse, BookieResponse } from "../../../../core/ledger/protocol/response.ts";
import type { Status } from "../../../../core/ledger/protocol/status.ts";
import { inject, type ObservedCall, observe } from "../../../engine/hook.ts";
import type { LedgerCluster } from "../ledger-cluster.ts";
import type { Exchange } from "../model/bookie-model.ts";
import { type Conditions, isWrite, protocolLimits } from "../model/bookie-refusals.ts";
import type { BookieFiles } from "../rules/bookie-files.ts";
import {
  type BatchLimits,
  decodeV2Call,
  decodeV2Response,
  isV2,
  keyOfV2Call,
  type V2Call,
} from "../workload/protocol-v2.ts";
import type { BookieMonitor } from "./bookie-monitor.ts";

/** A fault-free bookie responds within this time. */
const respondsWithin: Micros = 1_500 * millisecond;

/** The bookie process that has accepted a connection. */
export interface MonitoredBookie {
  readonly monitor: BookieMonitor;
  readonly cluster: LedgerCluster;
  readonly files: BookieFiles;
  readonly limits: BookieLimits;
  readonly clock: Clock;
  /** Whether requests wait for the metadata. */
  readonly isLookingUp: boolean;
  /** Whether adds wait for their turn, or for memory. */
  readonly hasWaitingAdds: boolean;
  conditions(request?: BookieRequest): Conditions;
  /** Sees each response before it is sent. @returns the frame to send, which may be corrupt. */
  sending(frame: Uint8Array, request: BookieRequest, response: BookieResponse): Uint8Array;
}

interface Pending {
  readonly exchange: Exchange;
  readonly batch: BatchLimits | undefined;
  /** The status with which the connection refuses it, before the bookie sees it. */
  readonly refusal: Status | undefined;
  dueAt: Micros;
  /** It may have waited for a lookup or its turn, and been executed under other conditions. */
  mayHaveWaited?: boolean;
}

/**
 * Passes the requests and responses of one connection to the bookie's model, and checks the connection's own
 * rules: one timely response to each request, the limit on requests in flight, and when it is closed. The model sees
 * the adds of a batch, and their responses, one by one.
 *
 * - `negotiated-batches`: a client sends no batch that the bookie has not allowed on this connection.
 */
export class BookieConnectionMonitor {
  isOpen = true;
  private readonly bookie: MonitoredBookie;
  private readonly pending = new Map<bigint | string, Pending>();
  /** Requests that the client's role forbids. The model never sees them, so it also notices if one takes effect. */
  private readonly denied = new Set<bigint | string>();
  private readonly mayOnlyRead: boolean;
  /** Undefined for the probe, which follows no rules. */
  private readonly client: string | undefined;
  /** The requests of the frame that the bookie is reading. */
  private arriving: Pending[] = [];
  /** What the bookie has stated on this connection. */
  private batchAddsMax = 0;
  /** What the faults make of the response that is being sent. */
  private altered: Uint8Array | undefined;
  private isV2 = false;
  private isMalformed = false;
  /** The client has been slow to take responses, so the bookie may have answered more than it has sent. */
  private wasBlocked = false;
  /** Since when the send buffer has had space. */
  private writableSince: Micros = 0;

  constructor(bookie: MonitoredBookie, connection: WireConnection, mayOnlyRead = false) {
    this.bookie = bookie;
    this.client = bookie.cluster.clientNames.get(connection.remote.host);
    this.mayOnlyRead = mayOnlyRead;
    if (mayOnlyRead)
      connection.refusal = (needs) =>
        needs === "read" ? undefined : `the certificate lacks the role ${needs}`;
    observe(connection, "send", (call, frame) => this.sending(call, frame));
    inject(connection, "send", "altered-response", (send, frame) => send(this.altered ?? frame));
    observe(connection, "close", () => {
      const [unanswered] = this.pending.values();
      if (unanswered !== undefined && !this.isMalformed && !bookie.conditions().isStopping)
        this.fail(unanswered, "bookie-responds", "by closing the connection");
      this.isOpen = false;
    });
  }

  /** Wraps the bookie's handlers. */
  around(inner: AcceptedEvents): AcceptedEvents {
    return {
      frame: (frame) => {
        this.receive(frame);
        inner.frame(frame);
        for (const pending of this.arriving.splice(0))
          pending.mayHaveWaited = this.bookie.isLookingUp || this.bookie.hasWaitingAdds;
        if (this.isMalformed && this.isOpen)
          this.bookie.monitor.fail("bookie-response", "keeps a connection open after a malformed frame");
      },
      drained: () => {
        this.writableSince = this.bookie.clock.monotonic();
        inner.drained();
      },
      ended: () => inner.ended(),
      closed: (reason, why) => {
        this.isOpen = false;
        inner.closed(reason, why);
      },
    };
  }

  private receive(frame: Uint8Array): void {
    const v2 = isV2(frame) ? decodeV2Call(frame) : undefined;
    this.isMalformed ||= isV2(frame) && v2 === undefined;
    if (this.isMalformed) return;
    this.isV2 = v2 !== undefined;
    const requests = v2 === undefined ? this.requestsOf(frame) : [v2.request];
    let overhead = frame.length;
    for (const request of requests) if (request.type === "add") overhead -= request.body.length;
    const isBloated = requests[0]?.type !== "auth" && overhead > protocolLimits.overheadBytesMax;
    const isExcess = this.pending.size >= this.bookie.limits.connectionRequestsMax;
    const refusal = isExcess ? "ETOOMANYREQUESTS" : isBloated ? "EBADREQ" : undefined;
    for (const request of requests) this.arrive(request, refusal, v2);
  }

  private requestsOf(frame: Uint8Array): readonly BookieRequest[] {
    const request = decodeRequestOrBatch(frame);
    if (request.type !== "add-batch") return [request];
    const adds = splitBatch(request, Number.POSITIVE_INFINITY);
    if (adds.length > this.batchAddsMax)
      this.bookie.monitor.fail(
        "negotiated-batches",
        `receives a batch of ${adds.length} adds, but has allowed ${this.batchAddsMax} on this connection`,
        request.ledgerId,
      );
    return adds;
  }

  private arrive(request: BookieRequest, refusal: Status | undefined, v2: V2Call | undefined): void {
    const { monitor, limits, clock } = this.bookie;
    const key = v2 === undefined ? request.txnId : keyOfV2Call(v2);
    if (isWrite(request) && this.mayOnlyRead) return void this.denied.add(key);
    const exchange = monitor.model.arrive(
      request,
      this.bookie.conditions(request),
      limits,
      clock.monotonic(),
    );
    const pending = { exchange, batch: v2?.batch, refusal, dueAt: exchange.deadline };
    this.arriving.push(pending);
    this.pending.set(key, pending);
    if (this.client !== undefined)
      for (const observer of this.bookie.cluster.requestObservers)
        observer.arrived?.(this.client, monitor.id, request);
  }

  private sending(call: ObservedCall<boolean>, frame: Uint8Array): void {
    const v2 = this.isV2 ? decodeV2Response(frame) : undefined;
    const response = v2?.response ?? decodeResponse(frame);
    if (response.type === "bookie-info") this.batchAddsMax = response.batchAddsMax ?? this.batchAddsMax;
    if (response.type === "add" && response.count !== undefined) this.sendingMany(call, response);
    else this.altered = this.sendingOne(call, frame, response, v2);
  }

  /** A fault that turns one of the acknowledgements into an error does so for all that share its frame. */
  private sendingMany(call: ObservedCall<boolean>, { count = 1, ...shared }: AddResponse): void {
    this.altered = undefined;
    for (let n = 0; n < count; n++) {
      const txnId = shared.txnId + BigInt(n);
      const request = this.pending.get(txnId)?.exchange.request;
      const entryId = n > 0 && request?.type === "add" ? request.entryId : shared.entryId;
      const response = { ...shared, txnId, entryId };
      const frame = encodeResponse(response);
      const altered = this.sendingOne(call, frame, response) ?? frame;
      if (altered !== frame)
        this.altered = encodeResponse({ ...shared, count, status: decodeResponse(altered).status });
    }
  }

  /** @returns what the faults make of the frame. */
  private sendingOne(
    call: ObservedCall<boolean>,
    frame: Uint8Array,
    response: BookieResponse,
    v2?: ReturnType<typeof decodeV2Response>,
  ): Uint8Array | undefined {
    const { monitor } = this.bookie;
    const key = v2?.key ?? response.txnId;
    if (this.denied.has(key)) {
      if (response.status !== "EUA")
        monitor.fail(
          "bookie-response",
          `answers a write with ${response.status}, although the client may only read`,
        );
      return void call.ended((_, isSent) => (isSent ? this.denied.delete(key) : this.noteBlocked()));
    }
    const pending = this.pending.get(key);
    if (pending === undefined)
      return void monitor.fail("bookie-response", `sends a response that matches no request: ${key}`);
    const altered = this.bookie.sending(frame, pending.exchange.request, response);
    call.ended((_, isSent) => {
      if (!isSent) return this.noteBlocked();
      this.pending.delete(key);
      this.sent(pending, response, v2?.entries ?? []);
    });
    return altered;
  }

  private sent(pending: Pending, response: BookieResponse, entries: readonly Uint8Array[]): void {
    this.check(pending, response, entries);
    if (response.type === "write-lac" && response.status === "EOK")
      this.checkOrder(pending, response.ledgerId);
    const { cluster, files, monitor } = this.bookie;
    const unsynced = files.journal.checkResponse(pending.exchange, response);
    if (unsynced !== undefined)
      this.fail(
        pending,
        "synced-before-response",
        `too early: expected ${unsynced.expected}, but ${unsynced.actual}`,
      );
    if (this.client !== undefined)
      for (const observer of cluster.requestObservers)
        observer.answered(this.client, monitor.id, pending.exchange.request, response.status);
  }

  private noteBlocked(): void {
    this.wasBlocked = true;
    this.writableSince = Number.POSITIVE_INFINITY;
  }

  private check(pending: Pending, response: BookieResponse, entries: readonly Uint8Array[]): void {
    const { monitor, clock } = this.bookie;
    const { exchange, batch, refusal } = pending;
    const { status } = response;
    if (status !== refusal) {
      if (refusal !== undefined && !this.wasBlocked)
        return this.fail(pending, "bookie-response", `with ${status}, but expected ${refusal}`);
      const outcome = {
        response,
        conditions: this.bookie.conditions(exchange.request),
        now: clock.monotonic(),
        isV2: this.isV2,
      };
      const flaw = monitor.model.respond(
        pending.mayHaveWaited === true
          ? { ...exchange, conditions: { ...exchange.conditions, mayHaveWaited: true } }
          : exchange,
        batch ? { ...outcome, batch: { ...batch, entries } } : outcome,
      );
      // Conditions may have changed twice while the response was waiting.
      const isStale = flaw?.[0] === "bookie-refuses-with-cause" && this.wasBlocked;
      if (flaw !== undefined && !isStale)
        return this.fail(pending, flaw[0], `with ${status}, but ${flaw[1]}`);
    }
    if (
      this.arriving.length === 1 &&
      pending === this.arriving[0] &&
      status !== "EOK" &&
      status !== "ENOENTRY" &&
      exchange.request.type !== "force"
    ) {
      // A read can fail after its fence has taken effect.
      const isFailedRead = status === "EIO" || status === "EUNKNOWNLEDGERSTATE";
      if (!isFailedRead || exchange.request.type !== "read") monitor.model.retract(exchange);
    }
  }

  /** The bookie keeps the explicit LAC that it executes last. */
  private checkOrder(answered: Pending, ledgerId: bigint): void {
    for (const {
      exchange: { request, tick },
    } of this.pending.values())
      if (request.type === "write-lac" && request.ledgerId === ledgerId && tick < answered.exchange.tick)
        this.fail(
          answered,
          "bookie-lac",
          `out of order: expected the earlier LAC ${request.lac} first, but that still waits`,
        );
  }

  /** Call regularly. @param calmFor how long nothing has slowed the bookie down. */
  checkProgress(calmFor: Micros): void {
    const now = this.bookie.clock.monotonic();
    for (const pending of this.pending.values()) {
      if (pending.dueAt > now && this.bookie.monitor.model.isReady(pending.exchange)) pending.dueAt = now;
      if (Math.min(calmFor, now - pending.dueAt, now - this.writableSince) > respondsWithin)
        this.fail(pending, "bookie-responds", "too late, although nothing disturbs it");
    }
  }

  private fail({ exchange: { request }, batch }: Pending, checker: string, how: string): void {
    const flag = "flag" in request && request.flag !== undefined ? ` (${request.flag})` : "";
    const entry = "entryId" in request ? ` of entry ${request.entryId}` : "";
    const ledgerId = "ledgerId" in request ? request.ledgerId : undefined;
    const what = `${batch ? "batch " : ""}${request.type}${flag}${entry}${ledgerId === undefined ? "" : ` of ledger ${ledgerId}`}`;
    this.bookie.monitor.fail(checker, `answers the ${what} ${how}`, ledgerId);
  }
}
