import { type FaultCode, LogError } from "../../base/errors.ts";
import type { Done } from "../../base/task.ts";
import { type Micros, millisecond } from "../../base/units.ts";
import type { Clock } from "../../io/clock.ts";
import type { OutboundWire, WireNetwork } from "../../io/wire.ts";
import {
  decodeCommand,
  encodeCommand,
  type Fields,
  noBody,
  type RemotingCommand,
  remotingProtocol,
} from "../protocol/remoting.ts";
import { Addressees } from "./addressees.ts";

export interface RemotingPorts {
  readonly clock: Clock;
  readonly wires: Pick<WireNetwork, "connect">;
  /** Adds an access key and a signature to the fields of a request. */
  readonly sign?: ((request: Pick<RemotingCommand, "fields" | "body">) => Fields) | undefined;
}

export interface RemotingRequest {
  readonly code: number;
  readonly fields?: Fields;
  readonly body?: Uint8Array;
  /**
   * For how long the connection may be silent. It starts again while a name is being resolved, while a response is
   * arriving, and as long as only earlier requests are being answered.
   */
  readonly timeout: Micros;
  /** Each lane has its own connection, so that its requests and responses never wait behind those of another. */
  readonly lane?: "sends" | "renewals" | undefined;
}

/** Fails a request that has no response yet, as its timeout would. */
export type AbandonRequest = (why: string) => void;

interface Link {
  readonly connection: OutboundWire;
  isOpen: boolean;
  /** The last sign of life other than a complete response. */
  progressAt: Micros;
  respondedAt: Micros;
  /** The number of the latest request that has been answered. */
  answeredUpTo: number;
  readonly waiting: Map<number, (response: RemotingCommand | LogError) => void>;
  /** Requests waiting for the connection to open or for buffer space, in order, keyed by request id. */
  readonly unsent: Map<number, Uint8Array>;
}

/** The protocol has no way to say why a server rejects a connection. */
const tlsAdvice =
  "A server that requires TLS closes the connection of a client without a valid certificate: check the option tls, or --tls-ca, --tls-cert and --tls-key";

/** A client's connections to brokers and name servers. Each request is sent at most once. */
export class RemotingLinks {
  private readonly ports: RemotingPorts;
  /** The link that new requests use, by address and lane. */
  private readonly current = new Map<string, Link>();
  /** The open links: the current ones, and those that only await their last responses. */
  private readonly links = new Set<Link>();
  private readonly addressees = new Addressees();
  private requests = 0;

  constructor(ports: RemotingPorts) {
    this.ports = ports;
  }

  /**
   * @param done receives the LogError `unavailable` if the server does not respond. Its `retry` is `unknown` once the
   * request has been sent.
   */
  send(address: string, request: RemotingRequest, done: Done<RemotingCommand>): AbandonRequest {
    const { clock, sign } = this.ports;
    const { code, body = noBody, timeout, lane } = request;
    const number = ++this.requests;
    // Request ids are 32 bits wide, and 0 is reserved for a broker's notifications.
    const opaque = ((number - 1) % 0x7fff_ffff) + 1;
    const addressed = this.addressees.complete(address, code, request.fields ?? {});
    const fields = sign?.({ fields: addressed, body }) ?? addressed;
    // Encode immediately: the caller may reuse its buffer.
    const frame = encodeCommand({ code, opaque, isResponse: false, isOneWay: false, fields, body });
    const key = this.keyOf(address, lane);
    const link = this.current.get(key) ?? this.dial(address, key);
    const fail = (fault: FaultCode, why: string): void => {
      const retry = link.unsent.delete(opaque) ? "later" : "unknown";
      done(new LogError(fault, why, { retry }), undefined as never);
    };
    const abandon: AbandonRequest = (why) => {
      if (!link.waiting.delete(opaque)) return;
      timer.cancel();
      // The server may have died silently, so stop using this connection. Keep it open for requests still in flight.
      this.retire(key, link);
      fail("unavailable", why);
    };
    const checkSilence = (): void => {
      const heardAt =
        link.answeredUpTo < number ? Math.max(link.progressAt, link.respondedAt) : link.progressAt;
      if (heardAt + timeout > clock.monotonic()) timer = clock.at(heardAt + timeout, checkSilence);
      else abandon(`${address} did not respond within ${Math.round(timeout / millisecond)} ms`);
    };
    let timer = clock.at(clock.monotonic() + timeout, checkSilence);
    link.waiting.set(opaque, (response) => {
      timer.cancel();
      if (response instanceof LogError) return fail(response.code, response.message);
      link.respondedAt = clock.monotonic();
      link.answeredUpTo = Math.max(link.answeredUpTo, number);
      this.addressees.learn(code, response);
      done(undefined, response);
    });
    link.unsent.set(opaque, frame);
    flush(link);
    return abandon;
  }

  /** A renewal cannot wait for a new connection, so it uses the common one until its own is open. */
  private keyOf(address: string, lane: RemotingRequest["lane"]): string {
    if (lane === undefined) return address;
    const key = `${address} ${lane}`;
    if (lane !== "renewals" || (this.current.get(key) ?? this.dial(address, key)).isOpen) return key;
    return this.current.get(address)?.isOpen === true ? address : key;
  }

  private dial(address: string, key: string): Link {
    const { clock } = this.ports;
    let hasResponded = false;
    const lost = (why: string): void => {
      if (this.current.get(key) === link) this.current.delete(key);
      this.drop(link, new LogError("unavailable", `${address} does not respond: ${why}`));
    };
    const connection = this.ports.wires.connect(address, remotingProtocol, {
      opened: () => {
        link.isOpen = true;
        flush(link);
      },
      progress: () => {
        link.progressAt = clock.monotonic();
      },
      frame: (frame) => {
        const response = commandOf(frame);
        if (response === undefined) return lost("it does not speak RocketMQ's remoting protocol");
        hasResponded = true;
        const onResponse = link.waiting.get(response.opaque);
        link.waiting.delete(response.opaque);
        if (this.current.get(key) !== link) this.retire(key, link);
        onResponse?.(response);
      },
      drained: () => flush(link),
      closed: (reason, why = reason) =>
        lost(link.isOpen && !hasResponded && reason !== "timeout" ? `${why}. ${tlsAdvice}` : why),
    });
    const link: Link = {
      connection,
      isOpen: false,
      progressAt: Number.NEGATIVE_INFINITY,
      respondedAt: Number.NEGATIVE_INFINITY,
      answeredUpTo: 0,
      waiting: new Map(),
      unsent: new Map(),
    };
    this.current.set(key, link);
    this.links.add(link);
    return link;
  }

  /** Sends no further request on a link, and closes it once none is in flight. */
  private retire(key: string, link: Link): void {
    if (this.current.get(key) === link) this.current.delete(key);
    if (link.waiting.size === 0 && this.links.delete(link)) link.connection.close();
  }

  private drop(link: Link, error: LogError): void {
    if (this.links.delete(link)) link.connection.close();
    const waiting = [...link.waiting.values()];
    link.waiting.clear();
    for (const notify of waiting) notify(error);
  }

  /** Fails all pending requests, and closes the connections. */
  close(): void {
    this.current.clear();
    for (const link of [...this.links]) this.drop(link, new LogError("stopping", "this client was closed"));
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
