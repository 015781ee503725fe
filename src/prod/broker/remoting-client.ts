import type { FaultCode } from "../../core/base/errors.ts";
import { LogError } from "../../core/base/errors.ts";
import type { Fields, RemotingCommand } from "../../core/broker/remoting.ts";
import { decodeCommand, encodeCommand, noBody, remotingProtocol } from "../../core/broker/remoting.ts";
import type { DialledWire } from "../../core/io/wire.ts";
import { Turns } from "../base/turn.ts";
import type { WireTls } from "../wire/wire-tcp.ts";
import { WireTcp } from "../wire/wire-tcp.ts";

interface Link {
  readonly ready: Promise<DialledWire>;
  readonly waiting: Map<number, (answer: RemotingCommand | LogError) => void>;
  /** Requests waiting for buffer space on the connection, in order, keyed by request id. */
  readonly unsent: Map<number, Uint8Array>;
}

const answerMsMax = 5_000;

/** A client of brokers and name servers, for the command-line tools. */
export class RemotingClient {
  private readonly wires: WireTcp;
  private readonly links = new Map<string, Link>();
  private requests = 0;

  /** @param tls for servers that use TLS. */
  constructor(tls?: WireTls) {
    this.wires = new WireTcp({ turns: new Turns(), tls });
  }

  /**
   * @throws LogError unavailable if the server does not respond. Its `retry` is `unknown` once the request
   * has been sent.
   */
  async ask(
    address: string,
    code: number,
    fields: Fields = {},
    body: Uint8Array = noBody,
    msMax: number = answerMsMax,
  ): Promise<RemotingCommand> {
    // Request ids are 32 bits wide, and 0 is reserved for a broker's notifications.
    this.requests = (this.requests % 0x7fff_ffff) + 1;
    const opaque = this.requests;
    // Encode before the first await: the caller may reuse its buffer.
    const frame = encodeCommand({ code, opaque, isAnswer: false, isOneWay: false, fields, body });
    const link = this.links.get(address) ?? this.dial(address);
    const connection = await link.ready;
    return await new Promise((resolve, reject) => {
      const fail = (fault: FaultCode, why: string): void =>
        reject(new LogError(fault, why, { retry: link.unsent.delete(opaque) ? "later" : "unknown" }));
      const late = setTimeout(() => {
        link.waiting.delete(opaque);
        // The server may have died silently, so stop using this connection. Keep it open for requests still
        // in flight.
        this.forget(address, link);
        if (link.waiting.size === 0) connection.close();
        fail("unavailable", `${address} did not respond within ${msMax} ms`);
      }, msMax);
      link.waiting.set(opaque, (answer) => {
        clearTimeout(late);
        if (answer instanceof LogError) fail(answer.code, answer.message);
        else resolve(answer);
      });
      link.unsent.set(opaque, frame);
      flush(link, connection);
    });
  }

  private dial(address: string): Link {
    const waiting: Link["waiting"] = new Map();
    const ready = new Promise<DialledWire>((resolve, reject) => {
      const lost = (why: string): void => {
        this.forget(address, link);
        const error = new LogError("unavailable", `${address} does not respond: ${why}`);
        reject(error);
        for (const tell of waiting.values()) tell(error);
      };
      const connection = this.wires.connect(address, remotingProtocol, {
        opened: () => resolve(connection),
        frame: (frame) => {
          const answer = commandOf(frame);
          if (answer === undefined) {
            connection.close();
            return lost("it does not speak RocketMQ's remoting protocol");
          }
          const told = waiting.get(answer.opaque);
          waiting.delete(answer.opaque);
          told?.(answer);
          if (waiting.size === 0 && this.links.get(address) !== link) connection.close();
        },
        drained: () => flush(link, connection),
        closed: lost,
      });
    });
    const link: Link = { ready, waiting, unsent: new Map() };
    this.links.set(address, link);
    return link;
  }

  private forget(address: string, link: Link): void {
    if (this.links.get(address) === link) this.links.delete(address);
  }

  /** Rejects all pending requests. */
  async close(): Promise<void> {
    for (const { ready, waiting } of [...this.links.values()]) {
      for (const tell of waiting.values()) tell(new LogError("stopping", "this client was closed"));
      waiting.clear();
      (await ready.catch(() => undefined))?.close();
    }
  }
}

function flush({ unsent }: Link, connection: DialledWire): void {
  for (const [opaque, frame] of unsent) {
    if (!connection.send(frame)) return;
    unsent.delete(opaque);
  }
}

function commandOf(frame: Uint8Array): RemotingCommand | undefined {
  try {
    return decodeCommand(frame);
  } catch (error) {
    if (!(error instanceof LogError)) throw error;
    return undefined;
  }
}
