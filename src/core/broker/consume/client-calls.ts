import type { Micros } from "../../base/units.ts";
import type { Clock } from "../../io/clock.ts";
import type { WireConnection } from "../../io/wire.ts";
import { contain } from "../../wire/containment.ts";
import {
  encodeCommand,
  type Fields,
  noBody,
  type RemotingCommand,
  remotingProtocol,
} from "../protocol/remoting.ts";

/** A request from a broker to a client. */
export interface ClientRequest {
  readonly code: number;
  readonly fields: Fields;
  readonly body?: Uint8Array;
}

/** `unsent`: the client is gone or overloaded, or the request is too large. Otherwise it may have been executed. */
export type CallFailure = "unsent" | "closed" | "timeout";
export type CallDone = (response: RemotingCommand | CallFailure) => void;

/** Requests that wait for the response of one client. */
const callsMax = 4_096;

export const clientFrame = ({ code, fields, body = noBody }: ClientRequest, opaque = 0): Uint8Array =>
  encodeCommand({ code, opaque, isResponse: false, isOneWay: opaque === 0, fields, body });

/** Nothing is queued for a client that is not reading. @returns whether the frame was sent. */
export const sendToClient = (connection: WireConnection, frame: Uint8Array): boolean =>
  frame.length <= remotingProtocol.frameBytesMax && connection.send(frame);

/** The requests to clients that wait for a response. */
export class ClientCalls {
  private readonly clock: Clock;
  private readonly waiting = new Map<WireConnection, Map<number, CallDone>>();
  private lastOpaque = 0;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  call(connection: WireConnection, request: ClientRequest, timeout: Micros, done: CallDone): void {
    const { clock } = this;
    const calls = this.waiting.get(connection) ?? new Map<number, CallDone>();
    this.lastOpaque = (this.lastOpaque % 0x7fff_ffff) + 1;
    const opaque = this.lastOpaque;
    if (calls.size >= callsMax || !sendToClient(connection, clientFrame(request, opaque)))
      return done("unsent");
    const finish: CallDone = (response) => {
      timer.cancel();
      calls.delete(opaque);
      contain(
        connection,
        () => done(response),
        () => undefined,
      );
    };
    const timer = clock.at(clock.monotonic() + timeout, () => finish("timeout"));
    this.waiting.set(connection, calls.set(opaque, finish));
  }

  /** A response without a request is ignored: it is late, or a client has responded to a one-way request. */
  responded(connection: WireConnection, response: RemotingCommand): void {
    this.waiting.get(connection)?.get(response.opaque)?.(response);
  }

  closed(connection: WireConnection): void {
    const calls = this.waiting.get(connection);
    this.waiting.delete(connection);
    for (const finish of calls?.values() ?? []) finish("closed");
  }

  stop(): void {
    for (const connection of this.waiting.keys()) this.closed(connection);
  }
}
