import { type Micros, millisecond } from "../../../../core/base/units.ts";
import type { Clock } from "../../../../core/io/clock.ts";
import type { AcceptedEvents, WireConnection } from "../../../../core/io/wire.ts";
import type { BookieLimits } from "../../../../core/ledger/bookie/limits.ts";
import { decodeRequest, decodeResponse } from "../../../../core/ledger/protocol/frames.ts";
import type { BookieRequest } from "../../../../core/ledger/protocol/request.ts";
import type { BookieResponse } from "../../../../core/ledger/protocol/response.ts";
import type { Status } from "../../../../core/ledger/protocol/status.ts";
import { inject, type ObservedCall, observe } from "../../../engine/hook.ts";
import type { LedgerCluster } from "../ledger-cluster.ts";
import type { Exchange } from "../model/bookie-model.ts";
import { type Conditions, protocolLimits } from "../model/bookie-refusals.ts";
import type { BookieFiles } from "../rules/bookie-files.ts";
import {
  type BatchLimits,
  decodeV2Call,
  decodeV2Response,
  isV2,
  keyOfV2Call,
} from "../workload/protocol-v2.ts";
import type { BookieMonitor } from "./bookie-monitor.ts";

/** An undisturbed bookie responds within this time. */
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
 * rules: one timely response to each request, the limit on requests in flight, and when it is closed.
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
  private arriving: Pending | undefined;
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
        if (this.arriving !== undefined)
          this.arriving.mayHaveWaited = this.bookie.isLookingUp || this.bookie.hasWaitingAdds;
        this.arriving = undefined;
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
    const { monitor, limits, clock } = this.bookie;
    const v2 = isV2(frame) ? decodeV2Call(frame) : undefined;
    this.isMalformed ||= isV2(frame) && v2 === undefined;
    if (this.isMalformed) return;
    this.isV2 = v2 !== undefined;
    const request = v2?.request ?? decodeRequest(frame);
    const key = v2 === undefined ? request.txnId : keyOfV2Call(v2);
    const isWrite =
      ["add", "write-lac", "force"].includes(request.type) ||
      ("flag" in request && request.flag === "FENCE_LEDGER");
    if (isWrite && this.mayOnlyRead) return void this.denied.add(key);
    const overhead = frame.length - (request.type === "add" ? request.body.length : 0);
    const isBloated = request.type !== "auth" && overhead > protocolLimits.overheadBytesMax;
    const isExcess = this.pending.size >= limits.connectionRequestsMax;
    const refusal = isExcess ? "ETOOMANYREQUESTS" : isBloated ? "EBADREQ" : undefined;
    const exchange = monitor.model.arrive(
      request,
      this.bookie.conditions(request),
      limits,
      clock.monotonic(),
    );
    this.arriving = { exchange, batch: v2?.batch, refusal, dueAt: exchange.deadline };
    this.pending.set(key, this.arriving);
    if (this.client !== undefined)
      for (const observer of this.bookie.cluster.requestObservers)
        observer.arrived?.(this.client, monitor.id, request);
  }

  private sending(call: ObservedCall<boolean>, frame: Uint8Array): void {
    this.altered = undefined;
    const v2 = this.isV2 ? decodeV2Response(frame) : undefined;
    const response = v2?.response ?? decodeResponse(frame);
    const key = v2?.key ?? response.txnId;
    if (this.denied.has(key)) {
      if (response.status !== "EUA")
        this.bookie.monitor.fail(
          "bookie-response",
          `answers a write with ${response.status}, although the client may only read`,
        );
      return call.ended((_, isSent) => (isSent ? this.denied.delete(key) : this.noteBlocked()));
    }
    const pending = this.pending.get(key);
    if (pending === undefined)
      return this.bookie.monitor.fail("bookie-response", `sends a response that matches no request: ${key}`);
    this.altered = this.bookie.sending(frame, pending.exchange.request, response);
    call.ended((_, isSent) => {
      if (!isSent) return this.noteBlocked();
      this.pending.delete(key);
      this.sent(pending, response, v2?.entries ?? []);
    });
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
      pending === this.arriving &&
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
