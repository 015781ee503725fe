import { LogError } from "../../../base/errors.ts";
import { kibibyte } from "../../../base/units.ts";
import { requestOverheadBytes, type Ticket } from "../../../io/delay-window.ts";
import type { Applicant } from "../../../io/fair-admission.ts";
import type { CloseReason } from "../../../io/network.ts";
import type { AcceptedEvents, WireConnection } from "../../../io/wire.ts";
import { reportUnlessFatal } from "../../../wire/containment.ts";
import { splitBatch } from "../../protocol/add-batch.ts";
import { decodeRequestOrBatch, encodeResponse, unlessMalformed } from "../../protocol/frames.ts";
import { decodeV2Request, type V2Request } from "../../protocol/frames-v2.ts";
import { type AddRequest, asksIdentity, type BookieRequest, highPriority } from "../../protocol/request.ts";
import type { BookieResponse } from "../../protocol/response.ts";
import type { Status } from "../../protocol/status.ts";
import { type Bookie, refusal } from "../bookie.ts";
import type { BookieLimits } from "../limits.ts";
import { BatchAcknowledgements } from "./batch-acknowledgements.ts";
import { readBatch } from "./batch-read.ts";
import type { Refusal } from "./collected-ledgers.ts";
import { permissionOf } from "./permissions.ts";
import { BookieReadQueue, type ScheduleRead } from "./read-queue.ts";

/**
 * Size limit for a request, excluding its entry. Apache's clients can attach a logging context of a few
 * hundred bytes.
 */
const overheadBytesMax: number = 16 * kibibyte;
/** A throttled connection is read again below this share of its limits. */
const resumeShare = 0.75;

function single(request: BookieRequest): V2Request {
  return { type: "single", request, encode: encodeResponse };
}

function refusalFrame(v2Request: V2Request, status: Status): Uint8Array {
  return v2Request.type === "batch"
    ? v2Request.encode(status, [])
    : v2Request.encode(refusal(v2Request.request, status));
}

/**
 * One client's connection. Responses are sent as they become ready, in any order. If the client stops reading
 * responses, or sends adds faster than they are stored, the bookie stops reading its requests.
 */
export class BookieConnection implements AcceptedEvents {
  readonly connection: WireConnection;
  readonly bookie: Bookie;
  private readonly limits: BookieLimits;
  private readonly forget: () => void;
  private readonly unsent: Uint8Array[] = [];
  readonly reads: BookieReadQueue;
  private outstanding = 0;
  /** The outstanding requests that add an entry. */
  addsInFlight = 0;
  private isV2 = false;
  private isDraining = false;
  /** It is not read until some of its adds have been answered. */
  private isThrottled = false;
  private open = true;
  /** The client has half-closed the connection and is waiting for its responses. */
  private ending = false;

  constructor(connection: WireConnection, bookie: Bookie, limits: BookieLimits, forget: () => void) {
    this.forget = forget;
    this.connection = connection;
    this.bookie = bookie;
    this.limits = limits;
    this.reads = new BookieReadQueue(limits.connectionReadsMax, () => !this.open || this.unsent.length > 0);
  }

  frame(frame: Uint8Array): void {
    let decoded: V2Request | AddRequest[];
    try {
      decoded = this.read(frame);
    } catch (error) {
      if (!(error instanceof LogError)) throw error;
      // Close the connection, as BookKeeper does: a malformed frame has no transaction id to respond to.
      this.noteRefusal("frame", "EBADREQ", error.message);
      return this.end();
    }
    const isAccepted = Array.isArray(decoded)
      ? this.acceptBatch(decoded, frame.length)
      : this.accept(decoded, frame.length);
    // A client that may not even read must not keep a connection.
    if (!isAccepted && this.connection.refusal("read") !== undefined) this.end();
    if (!isAccepted || this.isThrottled || !this.hasTooManyAdds(1)) return;
    this.isThrottled = true;
    this.connection.pause();
  }

  private accept(v2Request: V2Request, frameBytes: number): boolean {
    const request = v2Request.type === "batch" ? v2Request.batch.first : v2Request.request;
    const refused = this.refusalOf(request, frameBytes - (request.type === "add" ? request.body.length : 0));
    if (refused !== undefined) this.refuse(v2Request, refused);
    else this.submit(new Call(this, v2Request));
    return refused === undefined;
  }

  /** The connection accepts or refuses a frame as a whole. After that, each add is a request like any other. */
  private acceptBatch(adds: readonly AddRequest[], frameBytes: number): boolean {
    let overhead = frameBytes;
    for (const { body } of adds) overhead -= body.length;
    const refused = this.refusalOf(adds[0] as AddRequest, overhead);
    const batch = new BatchAcknowledgements(this.bookie.clock, adds.length, (response, count) => {
      this.addsInFlight -= count;
      this.answer(encodeResponse({ ...response, count }), count);
    });
    for (let position = 0; position < adds.length; position++) {
      const add = single(adds[position] as AddRequest);
      if (refused !== undefined) this.refuse(add, refused);
      else this.submit(new Call(this, add, batch, position));
    }
    return refused === undefined;
  }

  private submit(call: Call): void {
    this.outstanding += 1;
    call.submit();
  }

  private refuse(v2Request: V2Request, { status, why }: Refusal): void {
    const request = v2Request.type === "batch" ? v2Request.batch.first : v2Request.request;
    this.noteRefusal(request.type, status, why);
    // A denial, too, counts only if it comes from the right bookie.
    if (v2Request.type === "single" && asksIdentity(request)) {
      const { txnId } = request;
      this.send(v2Request.encode({ type: "bookie-info", txnId, status, identity: this.bookie.identity }));
    } else this.send(refusalFrame(v2Request, status));
  }

  /** A refusal would make Apache's client replace this bookie, and fail its ledger if there is no spare. */
  private hasTooManyAdds(shareOfLimits: number): boolean {
    if (this.addsInFlight === 0) return false;
    if (this.outstanding >= shareOfLimits * this.limits.connectionRequestsMax) return true;
    return this.bookie.admission.hasBacklog(this, shareOfLimits);
  }

  private resumeUnlessBlocked(): void {
    if (this.open && !this.isDraining && !this.isThrottled && this.unsent.length === 0)
      this.connection.resume();
  }

  /** @param overhead the bytes of the frame that are not entries. */
  private refusalOf(request: BookieRequest, overhead: number): Refusal | undefined {
    const denied = this.connection.refusal(permissionOf(request));
    if (denied !== undefined) return { status: "EUA", why: denied };
    if (this.outstanding >= this.limits.connectionRequestsMax)
      return { status: "ETOOMANYREQUESTS", why: `${this.outstanding} requests are in flight` };
    // A request keeps its whole frame in memory while it waits, and only entries count towards the limits in bytes.
    if (request.type === "auth" || overhead <= overheadBytesMax) return undefined;
    return {
      status: "EBADREQ",
      why: `${overhead} bytes besides the entry; the limit is ${overheadBytesMax}`,
    };
  }

  private noteRefusal(operation: string, status: Status, why: string): void {
    this.bookie.noteRefusal(operation, status, `client ${this.connection.remote.host}: ${why}`);
  }

  /**
   * A connection uses protocol version 3 until a frame fails to decode as such, and version 2 from then on.
   * @returns a request, or the adds of a batch.
   */
  private read(frame: Uint8Array): V2Request | AddRequest[] {
    const request = this.isV2 ? undefined : unlessMalformed(decodeRequestOrBatch, frame);
    if (request?.type === "add-batch") return splitBatch(request, this.limits.batchAddsMax);
    if (request !== undefined) return single(request);
    const v2Request = decodeV2Request(frame);
    this.isV2 = true;
    return v2Request;
  }

  /** Sends the response to this many outstanding requests. */
  answer(frame: Uint8Array, requests = 1): void {
    this.outstanding -= requests;
    this.send(frame);
    if (this.isThrottled && !this.hasTooManyAdds(resumeShare)) {
      this.isThrottled = false;
      this.resumeUnlessBlocked();
    }
    if (this.ending) this.endWhenAnswered();
  }

  private send(frame: Uint8Array): void {
    if (!this.open) return;
    if (this.unsent.length === 0 && this.connection.send(frame)) return;
    if (this.unsent.length === 0) this.connection.pause();
    this.unsent.push(frame);
  }

  /** The bookie is stopping. The requests that were read are still answered. */
  stopReading(): void {
    this.isDraining = true;
    this.connection.pause();
  }

  drained(): void {
    let sent = 0;
    for (const frame of this.unsent) {
      if (!this.connection.send(frame)) break;
      sent += 1;
    }
    this.unsent.splice(0, sent);
    if (this.unsent.length > 0) return;
    this.resumeUnlessBlocked();
    this.reads.advance();
    if (this.ending) this.endWhenAnswered();
  }

  ended(): void {
    this.ending = true;
    this.endWhenAnswered();
  }

  private endWhenAnswered(): void {
    if (this.outstanding === 0 && this.unsent.length === 0) this.end();
  }

  private end(): void {
    if (!this.open) return;
    this.open = false;
    this.connection.close();
    this.forget();
  }

  closed(reason: CloseReason, why?: string): void {
    if (reason === "protocol" && why !== undefined) this.noteRefusal("frame", "EBADREQ", why);
    this.open = false;
    this.unsent.length = 0;
    this.bookie.admission.disconnected(this);
    this.forget();
  }
}

/** One request, which gets exactly one response even if serving it throws. */
class Call implements Applicant {
  bytes = requestOverheadBytes;
  readonly timeout = Number.POSITIVE_INFINITY;
  private readonly owner: BookieConnection;
  private decoded: V2Request;
  private isServed = false;
  private readonly isAdd: boolean;
  private isAnswered = false;
  /** Set for an add that arrived in a batch, with its position there. */
  private readonly batch: BatchAcknowledgements | undefined;
  private readonly position: number;

  constructor(owner: BookieConnection, decoded: V2Request, batch?: BatchAcknowledgements, position = 0) {
    this.batch = batch;
    this.position = position;
    this.owner = owner;
    this.decoded = decoded;
    this.isAdd = decoded.type === "single" && decoded.request.type === "add";
    if (this.isAdd) owner.addsInFlight += 1;
  }

  /** Only ordinary adds take turns. A force stays behind those of its connection. */
  submit(): void {
    const { owner, decoded } = this;
    const { admission } = owner.bookie;
    if (decoded.type !== "single") return this.serve();
    const { request } = decoded;
    if (request.type === "force" && !admission.isIdle) return admission.submit(owner, this);
    if (request.type !== "add" || (request.priority ?? 0) >= highPriority) return this.serve();
    this.bytes += request.body.length;
    admission.submit(owner, this);
    if (this.isServed) return;
    // The frame is a view into a larger buffer.
    const copies = { body: new Uint8Array(request.body), masterKey: new Uint8Array(request.masterKey) };
    this.decoded = { ...decoded, request: { ...request, ...copies } };
  }

  start(ticket: Ticket): void {
    this.owner.bookie.admission.execute(ticket, this);
  }

  refuse(): void {
    this.answer(refusalFrame(this.decoded, "ETOOMANYREQUESTS"));
  }

  serve(): void {
    this.isServed = true;
    const { decoded } = this;
    const { bookie } = this.owner;
    const schedule: ScheduleRead = (read) => this.schedule(read);
    try {
      if (decoded.type === "single")
        return bookie.handle(decoded.request, (response) => this.handled(decoded.encode, response), schedule);
      // A batch counts as one read until it is complete, because it holds its entries until then.
      schedule((finished) =>
        readBatch(bookie.handle.bind(bookie), decoded.batch, (status, entries) => {
          this.respond((found) => decoded.encode(status, found), entries);
          finished();
        }),
      );
    } catch (error) {
      this.fail(error);
    }
  }

  private schedule(read: Parameters<ScheduleRead>[0]): void {
    this.owner.reads.schedule((finished) => {
      try {
        read(finished);
      } catch (error) {
        this.fail(error);
        finished();
      }
    });
  }

  private handled(encode: (response: BookieResponse) => Uint8Array, response: BookieResponse): void {
    const { batch } = this;
    if (batch === undefined || response.type !== "add" || response.status !== "EOK")
      return this.respond(encode, response);
    if (this.isAnswered) return;
    this.isAnswered = true;
    batch.add(this.position, response);
  }

  /** Most responses are encoded in a later turn, outside the guard of the stream. */
  private respond<T>(encode: (response: T) => Uint8Array, response: T): void {
    try {
      this.answer(encode(response));
    } catch (error) {
      this.fail(error);
    }
  }

  /** EIO leaves open whether the request took effect. */
  private fail(error: unknown): void {
    reportUnlessFatal(this.owner.connection, error);
    this.answer(refusalFrame(this.decoded, "EIO"));
  }

  private answer(frame: Uint8Array): void {
    if (this.isAnswered) return;
    this.isAnswered = true;
    if (this.isAdd) this.owner.addsInFlight -= 1;
    this.owner.answer(frame);
  }
}
