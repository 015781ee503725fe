import { joinPieces } from "../../base/bytes.ts";
import { LogError } from "../../base/errors.ts";
import { mebibyte } from "../../base/units.ts";
import type { AcceptedEvents, WireConnection } from "../../io/wire.ts";
import { contain } from "../../wire/containment.ts";
import type { Caller } from "../access/acl.ts";
import type { Need } from "../access/needs.ts";
import { responseCodes } from "./codes.ts";
import { decodeCommand, encodeCommand, noBody, type RemotingCommand, remotingProtocol } from "./remoting.ts";
import type { RequestRules } from "./request-rules.ts";
import { InvalidRequest } from "./shapes.ts";
import { whyUnsupported } from "./unsupported.ts";

/** Its body may be sent without a copy, so it must not change afterwards. */
export type RemotingResponse = Partial<Pick<RemotingCommand, "code" | "remark" | "fields" | "body">>;
export const refuse = (code: number, remark: string): RemotingResponse => ({ code, remark });

/**
 * The response to a request that may or may not have taken effect. The code is RocketMQ's for a send that no
 * majority confirmed in time; its producers retry. The field distinguishes it from other errors with that
 * code.
 */
export const outcomeUnknown = (why: string): RemotingResponse => ({
  code: responseCodes.systemError,
  remark: `the request may or may not have taken effect: ${why}`,
  fields: { outcome: "unknown" },
});
export const isOutcomeUnknown = ({ fields }: RemotingResponse): boolean => fields?.["outcome"] === "unknown";

/** Responds to a request, now or later. Only the first response counts. */
export interface Reply {
  (response: RemotingResponse): void;
  /** Wraps a continuation of the request, so that an exception in it fails only this request. */
  guard<Args extends readonly unknown[]>(run: (...args: Args) => void): (...args: Args) => void;
  /**
   * Runs a read of messages once the client has consumed its earlier responses. @param read calls `done`
   * after it responds.
   */
  paced(read: (done: () => void) => void): void;
  /** The response to a caller that lacks one of these rights. For topics that the request does not name. */
  refusalOf(needs: readonly Need[]): RemotingResponse | undefined;
}

export interface RemotingService {
  /** Refuses the requests that are meant for another server. */
  readonly addressee?: {
    refusal(request: RemotingCommand): RemotingResponse | undefined;
    readonly isStuck: boolean;
  };
  readonly rules: RequestRules;
  /** @returns the caller, or why it is refused; undefined without access control. */
  authenticate?(request: RemotingCommand): Caller | string | undefined;
  /** Receives only requests that have passed their rule. @throws InvalidRequest */
  handle(request: RemotingCommand, reply: Reply): void;
  /** The client has responded to a request of the server. */
  onResponse?(response: RemotingCommand): void;
  /** The connection has closed. */
  onClosed(): void;
}

/**
 * Limits on one connection's requests in flight, including long polls. Beyond them, the server stops reading.
 */
const requestsMax = 65_536;
const requestBytesMax = 64 * mebibyte;
/** Lower limits for one-way requests. Their sender would not learn of a refusal, so it must be slowed down instead. */
const oneWayRequestsMax = 512;
const oneWayBytesMax = 2 * mebibyte;
/** Concurrent message reads per connection. Each may produce a response of several megabytes. */
const readsMax = 8;
const noRefusal = (): undefined => undefined;

/**
 * One client of a broker or name server: validates its requests, contains their failures, and applies
 * backpressure.
 */
export class RemotingConnection implements AcceptedEvents {
  private readonly connection: WireConnection;
  private readonly service: RemotingService;
  /** Responses for which the connection has no buffer space yet. */
  private readonly unsent: ResponsePieces[] = [];
  private readonly waitingReads: (() => void)[] = [];
  private reads = 0;
  private requests = 0;
  private requestBytes = 0;
  private readonly oneWay = { requests: 0, bytes: 0 };
  private isPacing = false;
  private isOpen = true;

  constructor(connection: WireConnection, service: RemotingService) {
    this.connection = connection;
    this.service = service;
  }

  frame(frame: Uint8Array): void {
    let request: RemotingCommand;
    try {
      request = decodeCommand(frame);
    } catch (error) {
      if (!(error instanceof LogError)) throw error;
      // Without a header there is no request id to respond to.
      return this.ended();
    }
    if (request.isResponse) return this.service.onResponse?.(request);
    const reply = this.replyTo(request.opaque, request.isOneWay, frame.length);
    reply.guard(() => this.serve(request, reply))();
    this.pace();
  }

  private serve(request: RemotingCommand, reply: Reply): void {
    const rule = this.service.rules.get(request.code);
    if (rule === undefined) return reply(refuse(responseCodes.unknownRequest, whyUnsupported(request.code)));
    const { needs } = rule;
    const denied = this.connection.refusal(typeof needs === "string" ? needs : needs(request.fields));
    if (denied !== undefined) return reply(refuse(responseCodes.forbidden, denied));
    const { addressee } = this.service;
    // Before the signature: another cluster's client would take a denial as final.
    const misdirected = addressee?.refusal(request);
    if (misdirected !== undefined) {
      reply(misdirected);
      if (addressee?.isStuck === true) this.ended();
      return;
    }
    const caller = this.service.authenticate?.(request);
    if (typeof caller === "string") return reply(refuse(responseCodes.forbidden, caller));
    try {
      rule.fields(request.fields, "header");
      if (caller !== undefined) {
        reply.refusalOf = (needs) => {
          const why = caller(needs);
          return why === undefined ? undefined : refuse(responseCodes.forbidden, why);
        };
        const refusal = reply.refusalOf(rule.access?.(request) ?? [{ kind: "admin" }]);
        if (refusal !== undefined) return reply(refusal);
      }
      this.service.handle(request, reply);
    } catch (error) {
      if (!(error instanceof InvalidRequest)) throw error;
      reply(refuse(rule.invalid, error.message));
    }
  }

  private replyTo(opaque: number, isOneWay: boolean, bytes: number): Reply {
    let hasResponded = false;
    this.countInFlight(1, bytes, isOneWay);
    const reply: Reply = (response) => {
      if (hasResponded) return;
      const frame = isOneWay || !this.isOpen ? undefined : encodePieces(opaque, response);
      hasResponded = true;
      this.countInFlight(-1, -bytes, isOneWay);
      if (frame !== undefined && (this.unsent.length > 0 || !this.connection.send(frame.first, frame.rest)))
        this.unsent.push(frame);
      this.pace();
    };
    const failed = (): void => reply(outcomeUnknown("an internal error occurred; see the server's log"));
    reply.guard =
      (run) =>
      (...args) =>
        contain(this.connection, () => run(...args), failed);
    reply.refusalOf = noRefusal;
    reply.paced = (read) => {
      this.waitingReads.push(() => this.startRead(read, failed));
      this.pace();
    };
    return reply;
  }

  private countInFlight(requests: number, bytes: number, isOneWay: boolean): void {
    this.requests += requests;
    this.requestBytes += bytes;
    if (!isOneWay) return;
    this.oneWay.requests += requests;
    this.oneWay.bytes += bytes;
  }

  private startRead(read: (done: () => void) => void, failed: () => void): void {
    let isDone = false;
    const done = (): void => {
      if (isDone) return;
      isDone = true;
      this.reads -= 1;
      this.pace();
    };
    this.reads += 1;
    contain(
      this.connection,
      () => read(done),
      () => {
        failed();
        done();
      },
    );
  }

  /**
   * While a client is not reading its responses, stop reading its requests and stop loading messages for it.
   */
  private pace(): void {
    if (this.isPacing || !this.isOpen) return;
    this.isPacing = true;
    while (this.waitingReads.length > 0 && this.reads < readsMax && this.unsent.length === 0)
      this.waitingReads.shift()?.();
    this.isPacing = false;
    const isFull =
      this.requests >= requestsMax ||
      this.requestBytes >= requestBytesMax ||
      this.oneWay.requests >= oneWayRequestsMax ||
      this.oneWay.bytes >= oneWayBytesMax;
    if (this.unsent.length > 0 || isFull) this.connection.pause();
    else this.connection.resume();
  }

  drained(): void {
    const refused = this.unsent.findIndex((frame) => !this.connection.send(frame.first, frame.rest));
    this.unsent.splice(0, refused === -1 ? this.unsent.length : refused);
    this.pace();
  }

  /** No event follows our own `close`. */
  ended(): void {
    if (!this.isOpen) return;
    this.connection.close();
    this.closed();
  }

  closed(): void {
    this.isOpen = false;
    this.unsent.length = 0;
    this.waitingReads.length = 0;
    this.service.onClosed();
  }
}

/** A frame in the form of `Connection.send`. */
interface ResponsePieces {
  readonly first: Uint8Array;
  readonly rest?: readonly Uint8Array[];
}

/** A larger body is sent as a piece of its own, without a copy. */
const copiedBodyBytesMax = 4_096;

/** A response above the protocol's limit would close the connection, and fail every other request on it. */
function encodePieces(
  opaque: number,
  { code = responseCodes.success, remark, fields = {}, body = noBody }: RemotingResponse,
): ResponsePieces {
  const isCopied = body.length <= copiedBodyBytesMax;
  const copied = isCopied ? body : noBody;
  const first = encodeCommand({
    code,
    opaque,
    isResponse: true,
    isOneWay: false,
    remark,
    fields,
    body: copied,
  });
  const bytes = first.length + body.length - copied.length;
  const { frameBytesMax } = remotingProtocol;
  if (bytes <= frameBytesMax) return isCopied ? { first } : { first, rest: [body] };
  const why = `the response has ${bytes} bytes, but a frame holds at most ${frameBytesMax}; request less data`;
  return encodePieces(opaque, refuse(responseCodes.systemError, why));
}

export function encodeResponse(opaque: number, response: RemotingResponse): Uint8Array {
  const { first, rest } = encodePieces(opaque, response);
  return joinPieces(first, rest);
}
