import type { Address } from "../../../core/io/network.ts";
import type { AcceptedEvents, WireConnection, WireNetwork, WireProtocol } from "../../../core/io/wire.ts";
import { isStreamFaultCode, StreamFault } from "../../../core/stream/fault.ts";
import {
  namespaceMismatch,
  type ProxyLink,
  type ProxyLinkEvents,
  type ProxyNetwork,
  type ProxyOutcome,
  type ProxyWrite,
} from "../../../core/stream/proxy-protocol.ts";
import type { ProxySession } from "../../../core/stream/proxy-session.ts";
import type { WriteContext } from "../../../core/stream/write-proxy.ts";

const frameBytesMax = 2 * 1_024 * 1_024;
/** The id of the response that refuses a connection. */
const refusalId = -1;
/** The proxy echoes this frame. It also sends it to confirm a connection. */
const ping = Uint8Array.of(0);

/** Replaces the gRPC transport of production. A client's first frame stands for the headers of its call. */
export const proxyProtocol: WireProtocol = {
  name: "write-proxy",
  frameBytesMax,
  firstFrameBytesMax: frameBytesMax,
};

const encode = (value: unknown): Uint8Array => new TextEncoder().encode(JSON.stringify(value));
const decode = (frame: Uint8Array): unknown => JSON.parse(new TextDecoder().decode(frame));

/** In the simulator, a record's payload is text. */
export function encodeWrite({
  id,
  attempt,
  stream,
  txid,
  payload,
  origin,
  unreachable,
}: ProxyWrite): Uint8Array {
  return encode([
    id,
    attempt,
    stream,
    txid?.toString() ?? "",
    new TextDecoder().decode(payload),
    { origin, unreachable },
  ]);
}

export function decodeWrite(frame: Uint8Array): ProxyWrite {
  const [id, attempt, stream, txid, text, context] = decode(frame) as [
    number,
    number,
    string,
    string,
    string,
    WriteContext,
  ];
  const payload = new TextEncoder().encode(text);
  return { id, attempt, stream, txid: txid === "" ? undefined : BigInt(txid), payload, ...context };
}

export function encodeResponse(id: number, outcome: ProxyOutcome): Uint8Array {
  if (!("fault" in outcome)) return encode([id, outcome]);
  const { code, message } = outcome.fault;
  return encode([id, { code, message }]);
}

export function decodeResponse(frame: Uint8Array): readonly [id: number, outcome: ProxyOutcome] {
  const [id, decoded] = decode(frame) as [number, ProxyOutcome | { code: string; message: string }];
  if (!("code" in decoded)) return [id, decoded];
  const code = isStreamFaultCode(decoded.code) ? decoded.code : "unavailable";
  return [id, { fault: new StreamFault(code, decoded.message) }];
}

/** Frames that wait for space in the connection's send buffer. */
class Outbox {
  private readonly waiting: Uint8Array[] = [];

  send(connection: WireConnection, frame: Uint8Array): void {
    this.waiting.push(frame);
    this.flush(connection);
  }

  flush(connection: WireConnection): void {
    while (this.waiting[0] !== undefined && connection.send(this.waiting[0])) this.waiting.shift();
  }
}

/** How a client reaches proxies in the simulator. */
export class SimProxies implements ProxyNetwork {
  private readonly wire: WireNetwork;

  constructor(wire: WireNetwork) {
    this.wire = wire;
  }

  dial(address: Address, events: ProxyLinkEvents, namespaceId?: string): ProxyLink {
    const outbox = new Outbox();
    let isEstablished = false;
    const awaitingPing = [(): void => events.opened()];
    const connection = this.wire.connect(address, proxyProtocol, {
      progress: () => void (isEstablished || events.resolving?.()),
      opened: () => {
        isEstablished = true;
        outbox.send(connection, encode({ namespaceId }));
      },
      frame: (frame) => {
        if (frame.length === ping.length) return awaitingPing.shift()?.();
        const [id, outcome] = decodeResponse(frame);
        if (id === refusalId && "fault" in outcome) events.refused(outcome.fault.message);
        else events.answered(id, outcome);
      },
      drained: () => outbox.flush(connection),
      closed: (reason) => events.lost(reason),
    });
    return {
      send: (write) => outbox.send(connection, encodeWrite(write)),
      ping: (onResponse) => {
        awaitingPing.push(onResponse);
        outbox.send(connection, ping);
      },
      close: () => connection.close(),
    };
  }
}

/** One client's connection, at the proxy. */
export function acceptWrites(
  session: Pick<ProxySession, "receive">,
  ownId: string | undefined,
  connection: WireConnection,
): AcceptedEvents {
  const outbox = new Outbox();
  let hasHeaders = false;
  return {
    frame: (frame) => {
      if (!hasHeaders) {
        hasHeaders = true;
        const why = namespaceMismatch((decode(frame) as { namespaceId?: string }).namespaceId, ownId);
        if (why === undefined) return outbox.send(connection, ping);
        connection.send(encodeResponse(refusalId, { fault: new StreamFault("unavailable", why) }));
        return connection.close();
      }
      if (frame.length === ping.length) return outbox.send(connection, ping);
      const write = decodeWrite(frame);
      session.receive(write, (outcome) => outbox.send(connection, encodeResponse(write.id, outcome)));
    },
    drained: () => outbox.flush(connection),
    ended: () => connection.close(),
    closed: () => undefined,
  };
}
