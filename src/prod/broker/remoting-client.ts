import { type FaultCode, LogError } from "../../core/base/errors.ts";
import { type AccessKeys, signedFields } from "../../core/broker/access/signatures.ts";
import {
  decodeCommand,
  encodeCommand,
  type Fields,
  noBody,
  type RemotingCommand,
  remotingProtocol,
} from "../../core/broker/protocol/remoting.ts";
import type { OutboundWire } from "../../core/io/wire.ts";
import { Turns } from "../base/turn.ts";
import { WireTcp, type WireTls } from "../wire/wire-tcp.ts";
import { hmac } from "./access/hmac.ts";
import { Addressees } from "./addressees.ts";

interface Link {
  readonly connection: OutboundWire;
  isOpen: boolean;
  readonly waiting: Map<number, (response: RemotingCommand | LogError) => void>;
  /** Requests waiting for the connection to open or for buffer space, in order, keyed by request id. */
  readonly unsent: Map<number, Uint8Array>;
}

const responseMsMax = 5_000;

/** A client of brokers and name servers, for the command-line tools. */
export class RemotingClient {
  private readonly wires: WireTcp;
  private readonly links = new Map<string, Link>();
  private readonly keys: AccessKeys | undefined;
  private readonly addressees = new Addressees();
  private requests = 0;

  /** @param tls for servers that use TLS. @param keys sign every request. */
  constructor(tls?: WireTls, keys?: AccessKeys) {
    this.keys = keys;
    this.wires = new WireTcp({ turns: new Turns(), tls });
  }

  /**
   * @param msMax includes the time to connect.
   * @throws LogError unavailable if the server does not respond. Its `retry` is `unknown` once the request
   * has been sent.
   */
  async send(
    address: string,
    code: number,
    given: Fields = {},
    body: Uint8Array = noBody,
    msMax: number = responseMsMax,
  ): Promise<RemotingCommand> {
    // Request ids are 32 bits wide, and 0 is reserved for a broker's notifications.
    this.requests = (this.requests % 0x7fff_ffff) + 1;
    const opaque = this.requests;
    const fields = this.addressees.complete(address, code, given);
    const signed = this.keys === undefined ? fields : signedFields(hmac, this.keys, { fields, body });
    // Encode immediately: the caller may reuse its buffer.
    const frame = encodeCommand({ code, opaque, isResponse: false, isOneWay: false, fields: signed, body });
    const link = this.links.get(address) ?? this.dial(address);
    return await new Promise((resolve, reject) => {
      const fail = (fault: FaultCode, why: string): void =>
        reject(new LogError(fault, why, { retry: link.unsent.delete(opaque) ? "later" : "unknown" }));
      const timer = setTimeout(() => {
        link.waiting.delete(opaque);
        // The server may have died silently, so stop using this connection. Keep it open for requests still
        // in flight.
        this.forget(address, link);
        if (link.waiting.size === 0) link.connection.close();
        fail("unavailable", `${address} did not respond within ${msMax} ms`);
      }, msMax);
      link.waiting.set(opaque, (response) => {
        clearTimeout(timer);
        if (response instanceof LogError) return fail(response.code, response.message);
        this.addressees.learn(code, response);
        resolve(response);
      });
      link.unsent.set(opaque, frame);
      flush(link);
    });
  }

  private dial(address: string): Link {
    const waiting: Link["waiting"] = new Map();
    const lost = (why: string): void => {
      this.forget(address, link);
      const error = new LogError("unavailable", `${address} does not respond: ${why}`);
      for (const notify of waiting.values()) notify(error);
    };
    const connection = this.wires.connect(address, remotingProtocol, {
      opened: () => {
        link.isOpen = true;
        flush(link);
      },
      frame: (frame) => {
        const response = commandOf(frame);
        if (response === undefined) {
          connection.close();
          return lost("it does not speak RocketMQ's remoting protocol");
        }
        const onResponse = waiting.get(response.opaque);
        waiting.delete(response.opaque);
        onResponse?.(response);
        if (waiting.size === 0 && this.links.get(address) !== link) connection.close();
      },
      drained: () => flush(link),
      closed: lost,
    });
    const link: Link = { connection, isOpen: false, waiting, unsent: new Map() };
    this.links.set(address, link);
    return link;
  }

  private forget(address: string, link: Link): void {
    if (this.links.get(address) === link) this.links.delete(address);
  }

  /** Rejects all pending requests. */
  async close(): Promise<void> {
    for (const { connection, waiting } of [...this.links.values()]) {
      for (const notify of waiting.values()) notify(new LogError("stopping", "this client was closed"));
      waiting.clear();
      connection.close();
    }
  }
}

function flush({ connection, isOpen, unsent }: Link): void {
  if (!isOpen) return;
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
