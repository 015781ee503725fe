import { ByteWriter, concatBytes } from "#core/base/bytes";
import {
  decodeCommand,
  noBody,
  type RemotingCommand,
  remotingProtocol,
} from "#core/broker/protocol/remoting";
import type { AcceptedEvents, WireConnection } from "#core/io/wire";
import { WireStream } from "#core/wire/wire-stream";

const nothing = (): void => undefined;
export const bytesOfJson = (value: unknown): Uint8Array => new TextEncoder().encode(JSON.stringify(value));

/** A client on a real `WireStream` with production's limits, without a network. It sends any header. */
export class RemotingPeer {
  readonly answers: Map<number, RemotingCommand> = new Map();
  /** The requests that the server has sent, and whether the client responds to them with their own body. */
  readonly requests: RemotingCommand[] = [];
  responds = true;
  /** Exceptions that the server had to contain. */
  readonly contained: unknown[] = [];
  readonly stream: WireStream;
  isClosed = false;
  /** Whether the socket accepts more data after a write. */
  reads = true;
  private sent = 0;

  constructor(
    accept: (connection: WireConnection) => AcceptedEvents,
    soon: (run: () => void) => void = nothing,
  ) {
    const close = (): void => {
      this.isClosed = true;
    };
    const write = (pieces: readonly Uint8Array[]): boolean => {
      const answer = decodeCommand(concatBytes(pieces).subarray(4));
      if (answer.isResponse) this.answers.set(answer.opaque, answer);
      else this.requests.push(answer);
      if (!answer.isResponse && !answer.isOneWay && this.responds)
        soon(() => this.write({ code: 0, opaque: answer.opaque, flag: 1 }, answer.body));
      return this.reads;
    };
    const pipe = {
      write,
      close,
      soon,
      end: close,
      reset: close,
      pause: nothing,
      resume: nothing,
      turn: nothing,
    };
    this.stream = new WireStream(pipe, true, {
      protocol: remotingProtocol,
      remote: { host: "127.0.0.1", port: 1, isLoopback: true },
      limits: { bufferBytesMax: 4 << 20, bufferFramesMax: 4_096 },
      contained: (error) => void this.contained.push(error),
    });
    this.stream.accept(accept(this.stream));
  }

  /** @returns the id of the request. */
  post(code: number, extFields: unknown, body: Uint8Array = noBody): number {
    this.sent += 1;
    this.write({ code, opaque: this.sent, flag: 0, extFields }, body);
    return this.sent;
  }

  private write(head: object, body: Uint8Array): void {
    const header = bytesOfJson(head);
    this.stream.receive(
      new ByteWriter()
        .u32(4 + header.length + body.length)
        .bytes(header)
        .raw(body)
        .finish(),
    );
  }
}
