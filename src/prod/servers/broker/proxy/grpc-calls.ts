import type { EventEmitter } from "node:events";
import type { Writable } from "node:stream";
import type { ServerDuplexStream, ServerUnaryCall, ServerWritableStream, sendUnaryData } from "@grpc/grpc-js";
import { LogError } from "../../../../core/base/errors.ts";
import type { BrokerAcl } from "../../../../core/broker/access/acl.ts";
import { publish } from "../../../../core/broker/access/needs.ts";
import { proxyFields } from "../../../../core/broker/access/signatures.ts";
import { noBody } from "../../../../core/broker/protocol/remoting.ts";
import { InvalidRequest, type Shape } from "../../../../core/broker/protocol/shapes.ts";
import type { Permission } from "../../../../core/io/wire.ts";
import { isFatal } from "../../../../core/wire/containment.ts";
import type { Contained } from "../../../platform/wire/contained-log.ts";
import { LabelledCounts } from "../../../runtime/metrics/counters.ts";
import { callerFields, needsOfCall } from "../access/grpc-access.ts";
import { codes, faultOf, refusal, type Status } from "./grpc-status.ts";
import { bodyLimitsOf } from "./message-format.ts";
import type { Session } from "./transaction-check-polls.ts";

type Call = Pick<ServerUnaryCall<unknown, object>, "metadata" | "getPath" | "getPeer">;
export type Handler = (call: never, done: never) => void;

export interface CallRule {
  readonly needs: Permission;
  readonly shape: Shape<unknown>;
}

/** A call whose response is a stream. */
export interface StreamingCall {
  /** The id that the client reports. */
  readonly client: string;
  readonly language: string;
  /** From the start of the call until its deadline. */
  readonly remainingMs: number;
  /** Whether the client has cancelled it or disconnected, or its deadline has passed. */
  isCancelled(): boolean;
  /** Calls `listener` once that happens. */
  onCancelled(listener: () => void): void;
}

export const clientOf = ({ metadata }: Call): string => String(metadata.get("x-mq-client-id")[0] ?? "");

/**
 * Creates the proxy's handlers. Each one checks the caller's role, validates the request, and turns any
 * failure into a status.
 */
export class GrpcCalls {
  /** Calls by method. */
  readonly received: LabelledCounts = new LabelledCounts();
  /** Calls that failed with an exception, by status code. */
  readonly errors: LabelledCounts = new LabelledCounts();
  /** Calls whose response has not been sent yet, except for telemetry streams. */
  inFlight = 0;
  private readonly refusalOf: (peer: string, needs: Permission) => string | undefined;
  private readonly contained: Contained;
  private readonly access: BrokerAcl | undefined;

  /** @param refusalOf returns why the client at an address lacks a permission. */
  constructor(refusalOf: GrpcCalls["refusalOf"], contained: Contained, access?: BrokerAcl) {
    this.access = access;
    this.refusalOf = refusalOf;
    this.contained = contained;
  }

  unary<Request>(rule: CallRule, run: (request: Request, client: string) => Promise<object>): Handler {
    return (call: ServerUnaryCall<Request, object>, done: sendUnaryData<object>) => {
      this.track(call);
      const answer = async (): Promise<object> => {
        this.admit(call, rule, call.request);
        return await run(call.request, clientOf(call));
      };
      answer().then(
        (response) => done(null, response),
        (error) => done(null, { status: this.statusOf(error, call) }),
      );
    };
  }

  /** @param run returns the parts of the response. They are produced lazily, as the client consumes them. */
  streaming<Request>(
    rule: CallRule,
    run: (request: Request, call: StreamingCall) => Promise<Iterable<object>>,
  ): Handler {
    return async (call: ServerWritableStream<Request, object>) => {
      this.track(call);
      try {
        this.admit(call, rule, call.request);
        const parts = await run(call.request, {
          client: clientOf(call),
          language: String(call.metadata.get("x-mq-language")[0] ?? ""),
          remainingMs: Number(call.getDeadline()) - Date.now(),
          isCancelled: () => call.cancelled,
          onCancelled: (listener) => void call.once("cancelled", listener),
        });
        for (const part of parts) {
          if (call.destroyed) return;
          await written(call, part);
        }
      } catch (error) {
        call.write({ status: this.statusOf(error, call) });
      }
      call.end();
    };
  }

  /**
   * @param open is called once the client is authorized. It returns the handler for the client's commands.
   */
  duplex<Request>(
    needs: Permission,
    open: (call: ServerDuplexStream<Request, object>) => (command: Request) => Promise<object | undefined>,
  ): Handler {
    return (call: ServerDuplexStream<Request, object>) => {
      const serve = async (): Promise<void> => {
        this.admit(call, { needs, shape: () => undefined }, undefined);
        const answer = open(call);
        // Backpressure: the next command is read only once the client has consumed this response.
        for await (const command of call.iterator({ destroyOnReturn: false })) {
          const response = await answer(command);
          if (response !== undefined && !call.destroyed) await written(call, response);
        }
      };
      call.on("error", () => call.destroy());
      void serve()
        .catch((error) => call.destroyed || call.write({ status: this.statusOf(error, call) }))
        .then(() => call.resume().end());
    };
  }

  /** The telemetry stream of an admitted client. */
  sessionOf(call: ServerDuplexStream<unknown, object>): Session {
    const [peer, caller] = [call.getPeer(), callerFields(call.metadata, call.getPeer())];
    return {
      client: clientOf(call),
      caller,
      limits: bodyLimitsOf(String(call.metadata.get("x-mq-language")[0] ?? "")),
      mayPublish: (topic) => {
        const account = this.access?.authenticate(
          { fields: caller, body: noBody },
          caller[proxyFields.client] ?? "",
        );
        const denied = typeof account === "string" ? account : account?.([publish(topic)]);
        return (denied ?? this.refusalOf(peer, "append")) === undefined;
      },
      isReady: () => call.writable && !call.writableNeedDrain,
      write: (command) => call.writable && call.write(command),
    };
  }

  /** grpc-js emits `cancelled` whenever a call's stream closes, also after a complete response. */
  private track(call: Pick<ServerUnaryCall<unknown, object>, "cancelled"> & EventEmitter): void {
    if (call.cancelled) return;
    this.inFlight += 1;
    call.once("cancelled", () => {
      this.inFlight -= 1;
    });
  }

  /** Also makes the request a `FromCaller`. */
  private admit(call: Call, { needs, shape }: CallRule, request: unknown): void {
    const method = call.getPath().replace(/^.*\//, "");
    this.received.add(method);
    const why = this.refusalOf(call.getPeer(), needs);
    if (why !== undefined) throw new LogError("not-authorised", why);
    const fields = callerFields(call.metadata, call.getPeer());
    const caller = this.access?.authenticate({ fields, body: noBody }, fields[proxyFields.client] ?? "");
    if (typeof caller === "string") throw new LogError("not-authorised", caller);
    shape(request, "request");
    const denied = caller?.(needsOfCall(method, request));
    if (denied !== undefined) throw new LogError("not-authorised", denied);
    Object.assign(request ?? {}, { caller: fields });
  }

  private statusOf(error: unknown, call: Call): Status {
    if (isFatal(error)) throw error;
    const status = this.classify(error, call);
    this.errors.add(String(status.code));
    return status;
  }

  private classify(error: unknown, call: Call): Status {
    if (error instanceof InvalidRequest) return refusal(codes.badRequest, error.message);
    if (error instanceof LogError) return faultOf(error);
    this.contained(error, `${call.getPath()}, client ${call.getPeer()}`);
    return refusal(
      codes.outcomeUnknown,
      "the request may or may not have taken effect: an internal error occurred",
    );
  }
}

function written(call: Writable, part: object): Promise<void> {
  return new Promise((resolve) => {
    const go = (): void => {
      call.off("close", go);
      resolve();
    };
    call.once("close", go);
    call.write(part, go);
  });
}
