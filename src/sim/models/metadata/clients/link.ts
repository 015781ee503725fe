import { ByteReader, sameBytes } from "../../../../core/base/bytes.ts";
import type { Micros } from "../../../../core/base/units.ts";
import type { Address } from "../../../../core/io/network.ts";
import type { OutboundWire, WireProtocol } from "../../../../core/io/wire.ts";
import { eventTypes, zookeeperProtocol } from "../../../../core/metadata/codes.ts";
import { codeNames } from "../../../engine/code-names.ts";
import type { ClientHost } from "../../../engine/scenario.ts";
import { encode, errorName, readBytes, readInt, readLong } from "../model/fields.ts";
import { eventXid, pingXid, type Request, requestFrame, sessionName, znodesOf } from "../model/requests.ts";
import { drift, type MetadataHistory } from "../monitor/history.ts";
import type { Fail } from "../monitor/violations.ts";

const eventName = codeNames(eventTypes);

/** The server enforces the limit, so the client's side of the wire must not. */
export const clientProtocol: WireProtocol = {
  ...zookeeperProtocol,
  frameBytesMax: 2 * zookeeperProtocol.frameBytesMax,
};

/** What the clients of a run share. */
export interface ClientWorld {
  readonly servers: readonly Address[];
  readonly history: MetadataHistory;
  readonly fail: Fail;
  readonly requestBytesMax: number;
  /** Responses received so far. */
  acked: number;
  lastXid: number;
  now(): Micros;
}

export interface Credentials {
  readonly id: bigint;
  readonly password: Uint8Array | null;
}

export const noSession: Credentials = { id: 0n, password: new Uint8Array(16) };

export function connectFrame(
  session: Credentials,
  options: { readonly lastZxid: number; readonly timeoutMs: number; readonly hasReadOnlyFlag: boolean },
): Uint8Array {
  return encode([
    ["protocolVersion", "int", 0],
    ["lastZxidSeen", "long", options.lastZxid],
    ["timeOut", "int", options.timeoutMs],
    ["sessionId", "long", session.id],
    ["passwd", "bytes", session.password],
    ...(options.hasReadOnlyFlag ? [["readOnly", "byte", 1] as const] : []),
  ]);
}

export interface LinkEvents {
  /** @param session undefined if it has expired. */
  connected(session: Credentials | undefined, timeoutMs: number): void;
  /** @param record what follows the header; undefined after an error. */
  responded(request: Request, zxid: number, record: ByteReader | undefined): void;
  closed(): void;
}

/**
 * A client's connection. The servers' monitors check what the responses contain; this end checks that they arrive
 * unchanged and in order, and records the lease that each one grants.
 */
export class SessionLink {
  readonly wire: OutboundWire;
  readonly address: Address;
  /** 0 until the server has accepted the connect request. */
  session = 0n;
  /** When a frame was last sent, and since when the client has been waiting for one. */
  sentAt: Micros;
  waitingSince: Micros | undefined;
  private readonly world: ClientWorld;
  private readonly host: ClientHost;
  private readonly events: LinkEvents;
  private readonly pending: { readonly xid: number; readonly request: Request; readonly sentAt: Micros }[] =
    [];
  private lease: Micros = 0;

  constructor(
    world: ClientWorld,
    host: ClientHost,
    first: { readonly address: Address; readonly frame: Uint8Array },
    events: LinkEvents,
  ) {
    this.world = world;
    this.host = host;
    this.events = events;
    this.address = first.address;
    this.sentAt = world.now();
    this.waitingSince = this.sentAt;
    this.wire = host.wire.connect(first.address, clientProtocol, {
      opened: () => void this.wire.send(first.frame),
      frame: (frame) =>
        this.session === 0n ? this.connected(new ByteReader(frame, 4)) : this.receive(frame),
      drained: () => undefined,
      closed: () => events.closed(),
    });
  }

  get inFlight(): number {
    return this.pending.length;
  }

  /** Drops the request if the send buffer is full. */
  send(request: Request): void {
    const { world } = this;
    const xid = request.op === "ping" ? pingXid : ++world.lastXid;
    const frame = requestFrame(xid, request);
    if (!this.wire.send(frame)) return;
    if (xid !== pingXid) world.history.exchanges.set(xid, { request, frame });
    this.sentAt = world.now();
    this.waitingSince ??= this.sentAt;
    this.pending.push({ xid, request, sentAt: this.sentAt });
    const about = znodesOf(request);
    if (about.length > 0)
      this.host.events.emit({ action: `requests ${request.op} of`, about, values: { xid } });
  }

  private connected(r: ByteReader): void {
    const [timeoutMs, id, password] = [readInt(r), readLong(r), readBytes(r)];
    this.waitingSince = undefined;
    this.session = id;
    this.lease = Math.floor((timeoutMs * 1_000) / drift);
    if (id === 0n) return this.events.connected(undefined, 0);
    this.host.events.emit({
      action: "is connected with",
      about: [sessionName(id)],
      values: { server: this.address, timeoutMs },
    });
    this.world.history.promised(id, this.sentAt + this.lease);
    this.events.connected({ id, password }, timeoutMs);
  }

  private receive(frame: Uint8Array): void {
    const { world, host, session } = this;
    const r = new ByteReader(frame);
    const [xid, zxid, error] = [readInt(r), Number(readLong(r)), readInt(r)];
    if (xid === eventXid) {
      const about = [`znode ${new TextDecoder().decode(frame.subarray(28))}`];
      return host.events.emit({
        action: "receives a watch event for",
        about,
        values: { type: eventName(readInt(r)) },
      });
    }
    const call = this.pending.shift();
    const sent = xid === pingXid ? frame : world.history.exchanges.get(xid)?.response;
    if (call?.xid !== xid || sent === undefined || !sameBytes(sent, frame))
      return world.fail(
        "metadata-transport",
        [sessionName(session)],
        `${host.name} awaits the response with xid ${call?.xid}, but received a different frame`,
      );
    const { request, sentAt } = call;
    world.history.exchanges.delete(xid);
    world.acked += 1;
    this.waitingSince = this.pending.length === 0 ? undefined : world.now();
    const about = znodesOf(request);
    if (about.length > 0)
      host.events.emit({
        action: `completes ${request.op} of`,
        about,
        values: { xid, zxid, result: errorName(error) },
      });
    if (request.op !== "closeSession") world.history.promised(session, sentAt + this.lease);
    this.events.responded(request, zxid, error === 0 ? r : undefined);
  }
}
