import { type Micros, millisecond } from "../base/units.ts";

/** Where a node listens, as `host:port`. */
export type Address = string;

/**
 * What a connection is for. Control traffic (votes, heartbeats) never queues behind bulk. A channel is a stream between
 * the services on two members.
 */
export type Service = "peer-control" | "peer-bulk" | "peer-channel" | "client";

/**
 * Why a connection closed. `refused` and `reset` imply that the remote process is gone; `timeout` and
 * `closed` do not. `no-host` means that the address does not resolve.
 */
export type CloseReason = "refused" | "reset" | "timeout" | "closed" | "protocol" | "no-host";

/** One side of a connection. */
export interface Connection {
  /**
   * Queues a frame. The connection takes ownership of the bytes.
   * @param rest further parts of the frame. They must be immutable, and may be shared with other connections.
   * @returns false if the send buffer is full. The frame was NOT queued; `drained` fires when there is space.
   */
  send(frame: Uint8Array, rest?: readonly Uint8Array[]): boolean;
  /** Bytes queued and not yet handed to the network. */
  queuedBytes(): number;
  /**
   * Closes the connection after flushing queued frames. Neither `frame` nor `closed` fires on this side
   * afterwards. An outbound connection that is not yet established discards its queue.
   */
  close(): void;
}

/** A lookup that is quicker than this is not reported as `progress`. */
export const lookupReportInterval: Micros = 200 * millisecond;

/** Connection events. Each is delivered in a separate turn, never synchronously from a call into the port. */
export interface ConnectionEvents {
  /** The outbound connection is established. Not called on the accepting side. */
  opened(): void;
  /**
   * An outbound connection is not silent, although it has no other event, so timeouts start again. It is called every
   * `lookupReportInterval` while its name is being resolved, and at the end of such a lookup. Both ends of a client's
   * connection also get it whenever a part of a frame has arrived.
   */
  progress?(): void;
  /**
   * A complete frame. On a stream, frames arrive in order and exactly once, or the connection breaks. On a
   * datagram link (control and bulk), frames may be lost, duplicated or reordered. The receiver owns the
   * bytes.
   */
  frame(frame: Uint8Array): void;
  drained(): void;
  /** The last event. Also fires for an outbound connection that never opened. */
  closed(reason: CloseReason): void;
}

/** An address at which connections are accepted, until `close` is called. */
export interface Listener {
  /** The IP address that it is bound to, if the port can tell. */
  ip?(): string | undefined;
  close(): void;
}

/**
 * Larger frames close the connection with `protocol`. Production and the simulator both check this before
 * allocating.
 */
export const frameBytesMax: number = 8 * 1_024 * 1_024;

/** The network port: connections that carry frames between nodes and clients. */
export interface Network {
  /**
   * Accepts connections for all services at one address.
   * @param accept returns the event handlers for an accepted connection.
   * @param done is called once, when listening has started or failed.
   */
  listen(
    address: Address,
    accept: (connection: Connection, service: Service) => ConnectionEvents,
    done: (error: Error | undefined) => void,
  ): Listener;
  /** @param address "" if it is unknown, as for a member that has just been removed. The connection then fails. */
  connect(address: Address, service: Service, events: ConnectionEvents): Connection;
}

export function isDialable(address: string): boolean {
  const port = Number(/^(?:\[[^\]]+\]|[^:;[\]]+):(\d{1,5})$/.exec(address)?.[1]);
  return /^[!-~]+$/.test(address) && port >= 1 && port <= 65_535;
}
