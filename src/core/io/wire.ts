import type { Done } from "../base/task.ts";
import type { Address, CloseReason, Connection, Listener } from "./network.ts";

/**
 * The port for third-party protocols: ZooKeeper, BookKeeper and RocketMQ. Frames have a 32-bit big-endian
 * length prefix, there is no handshake, and connections close as in TCP. In production and in simulation,
 * frames arrive in order and exactly once, or the connection breaks. Events are delivered in separate turns,
 * never synchronously.
 */
export interface WireProtocol {
  /** For logs, and for the simulator's faults: lower-case letters, digits and dashes. */
  readonly name: string;
  /** A longer frame closes the connection with `protocol`, before memory is allocated for it. */
  readonly frameBytesMax: number;
  /** The limit for the first frame that a server receives, while the client is still unknown. */
  readonly firstFrameBytesMax: number;
  /** The limit for frames that a server sends, if it differs from the limit for those it receives. */
  readonly answerBytesMax?: number;
  /**
   * Four-letter commands that a client may send instead of the first frame, without a length prefix
   * (ZooKeeper's `ruok`). The server responds with plain text and closes the connection.
   */
  readonly words?: readonly string[];
  /** How a connection switches to TLS, if it does not begin with the handshake. Only a port with TLS uses it. */
  readonly upgrade?: TlsUpgrade;
}

/** One plaintext frame in each direction, before the TLS handshake. The connection's owner sees neither. */
export interface TlsUpgrade {
  request(): Uint8Array;
  /** The response to a client's first frame; undefined if that is an ordinary request. */
  accept(frame: Uint8Array): Uint8Array | undefined;
  isAccepted(response: Uint8Array): boolean;
}

/** The other end of a connection. */
export interface RemoteEnd {
  /** Its IP address or, for an outbound connection, the host as given. */
  readonly host: string;
  readonly port: number;
  /** Whether it is connected through a loopback address. */
  readonly isLoopback: boolean;
}

/**
 * What a request needs of the client's certificate. `append` includes `read`, and `admin` includes both. `node` is for
 * what servers ask of each other; `admin` includes it too.
 */
export type Permission = "read" | "append" | "admin" | "node";

/** One side of a connection. `send`, `queuedBytes` and `close` are inherited from `Connection`. */
export interface WireConnection extends Connection {
  readonly remote: RemoteEnd;
  /** The subject of the client's verified certificate, in the form of RFC 2253. */
  readonly subject?: string | undefined;
  /**
   * Stops delivering frames until `resume`, including those already received. Backpressure soon blocks the
   * sender. A broken connection may be reported only after `resume`.
   */
  pause(): void;
  resume(): void;
  /** Records an exception that was contained while this connection was served: see `core/wire/containment.ts`. */
  report(error: unknown): void;
  /** Why the client may not make such a request; undefined when it may. Without TLS it always may. */
  refusal(needs: Permission): string | undefined;
}

export interface OutboundWire extends WireConnection {
  /** Half-closes the connection. Responses still arrive until the other end closes. */
  end(): void;
  /**
   * Sends a four-letter command instead of the first frame. The response arrives in arbitrary chunks,
   * followed by `closed`.
   */
  sendWord(word: string): void;
}

interface WireEvents {
  /**
   * A complete frame, without its length prefix. It may be a view into a larger buffer, so copy what you
   * retain.
   */
  frame(frame: Uint8Array): void;
  /** The send buffer has space again after `send` returned false. */
  drained(): void;
  /**
   * The last event.
   * @param why details of a `protocol` error, for logging.
   */
  closed(reason: CloseReason, why?: string): void;
}

/** Events of an outbound connection. A FIN from the other end is reported as `closed`. */
export interface OutboundEvents extends WireEvents {
  opened(): void;
  /** As in `ConnectionEvents`, for a client's connection. */
  progress?(): void;
}

/**
 * Events of an accepted connection. If a handler throws, the connection is closed with `protocol`; the
 * process continues unless the exception `isFatal`.
 */
export interface AcceptedEvents extends WireEvents {
  /**
   * The client half-closed the connection (FIN) and may still read. The server must answer pending requests
   * and then call `close`; the port does not close it.
   */
  ended(): void;
  /**
   * A four-letter command arrived. From now on `send` writes without a length prefix, and `close` ends the
   * response.
   */
  word?(word: string): void;
}

export interface WireListenOptions {
  /** Port 0 picks a free port. A machine may listen on many ports. */
  readonly address: Address;
  readonly protocol: WireProtocol;
  /** Further connections are closed immediately. A connection counts until both ends have closed it. */
  readonly connectionsMax: number;
  /** Called for a connection that the port closed before passing it to `accept`. */
  readonly turnedAway?: (host: string, why: string) => void;
}

export interface WireNetwork {
  /**
   * @param accept returns the handlers for a new connection, or undefined to close it immediately (a
   * forbidden address, or too many connections from one host).
   * @param done receives the bound address, or an error with advice.
   * @returns a listener whose `close` also closes the accepted connections, without further events.
   */
  listen(
    options: WireListenOptions,
    accept: (connection: WireConnection) => AcceptedEvents | undefined,
    done: Done<Address>,
  ): Listener;
  connect(address: Address, protocol: WireProtocol, events: OutboundEvents): OutboundWire;
}
