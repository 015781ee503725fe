import type { NodeId } from "../base/brand.ts";
import { ByteWriter } from "../base/bytes.ts";
import { LogError } from "../base/errors.ts";
import type { ClientRequest, ClientResponse } from "../commitlog/protocol.ts";
import { encodeRequest } from "../commitlog/request-codec.ts";
import { decodeResponse } from "../commitlog/response-codec.ts";
import type { Address, CloseReason, Connection, Network } from "../io/network.ts";

interface Socket {
  readonly connection: Connection;
  /** Frames that did not fit into the send buffer, in order. Bounded by the client's in-flight limits. */
  readonly backlog: Uint8Array[];
}

export interface SocketPorts {
  readonly network: Network;
  /** The authenticated identity of the latest connection to an address; undefined without authentication. */
  readonly provenAt?: (address: Address) => NodeId | undefined;
}

export interface SocketEvents {
  opened(connection: number, node: NodeId | undefined): void;
  progress(connection: number): void;
  frame(connection: number, response: ClientResponse): void;
  closed(connection: number, reason: CloseReason): void;
}

/**
 * A client's connections, by the numbers that its state machine assigns. Encodes and decodes their messages.
 */
export class Sockets {
  private readonly ports: SocketPorts;
  private readonly events: SocketEvents;
  private readonly writer = new ByteWriter();
  private readonly open = new Map<number, Socket>();

  constructor(ports: SocketPorts, events: SocketEvents) {
    this.ports = ports;
    this.events = events;
  }

  connect(number: number, address: Address): void {
    const connection = this.ports.network.connect(address, "client", {
      opened: () => this.events.opened(number, this.ports.provenAt?.(address)),
      progress: () => this.events.progress(number),
      frame: (frame) => this.frame(number, frame),
      drained: () => this.sendBacklog(number),
      closed: (reason) => {
        this.open.delete(number);
        this.events.closed(number, reason);
      },
    });
    this.open.set(number, { connection, backlog: [] });
  }

  disconnect(number: number): void {
    this.open.get(number)?.connection.close();
    this.open.delete(number);
  }

  private frame(number: number, frame: Uint8Array): void {
    let response: ClientResponse;
    try {
      response = decodeResponse(frame);
    } catch (error) {
      if (!(error instanceof LogError)) throw error;
      this.disconnect(number);
      this.events.closed(number, "protocol");
      return;
    }
    this.events.frame(number, response);
  }

  send(number: number, request: ClientRequest): void {
    const socket = this.open.get(number);
    if (socket === undefined) return;
    encodeRequest(this.writer, request);
    const frame = this.writer.finish();
    if (socket.backlog.length > 0 || !socket.connection.send(frame)) socket.backlog.push(frame);
  }

  private sendBacklog(number: number): void {
    const socket = this.open.get(number);
    if (socket === undefined) return;
    let sent = 0;
    for (const frame of socket.backlog) {
      if (!socket.connection.send(frame)) break;
      sent += 1;
    }
    socket.backlog.splice(0, sent);
  }
}
