import type { Done } from "../base/task.ts";
import type { Address, CloseReason, Connection, Listener } from "./network.ts";

/**
 * The port for protocols that others defined: ZooKeeper's, BookKeeper's, RocketMQ's. Each frame follows its length (32
 * bits, big-endian), there is no greeting, and a connection ends as TCP ends it. A connection is a stream in both
 * worlds: frames arrive in order and once, or it breaks. The calls of the port are turns of their own, never made
 * inside a call into it.
 */
export interface WireProtocol {
  /** For logs, and for the simulator's faults: lower-case letters, digits and dashes. */
  readonly name: string;
  /** A longer frame breaks the connection with `protocol`, before any memory is taken for it. */
  readonly frameBytesMax: number;
  /** The same for the first frame that a server gets: until then it knows nothing of the client. */
  readonly firstFrameBytesMax: number;
  /** The same for frames that a server sends, where they may be longer than those that it takes. */
  readonly answerBytesMax?: number;
  /**
   * Words of four ASCII letters that may come in place of the first frame, without a length (ZooKeeper's `ruok`). The
   * server answers with bare text and closes.
   */
  readonly words?: readonly string[];
}

/** The other end of a connection. */
export interface RemoteEnd {
  /** Its IP address; on the dialling side the host that was dialled. */
  readonly host: string;
  readonly port: number;
  /** Whether it is on this machine, reached by an address that no other machine reaches. */
  readonly isLoopback: boolean;
}

/**
 * What a request needs of the client's certificate. `append` includes `read`, and `admin` includes both. `node` is for
 * what servers ask of each other; `admin` includes it too.
 */
export type Permission = "read" | "append" | "admin" | "node";

/** One side of a connection. `send`, `queuedBytes` and `close` are those of every connection. */
export interface WireConnection extends Connection {
  readonly remote: RemoteEnd;
  /**
   * No frame is delivered until `resume`, not even one that is already here. Soon the other end cannot send any more
   * either. That the connection broke may be reported only after `resume`.
   */
  pause(): void;
  resume(): void;
  /** Records an exception that was contained while this connection was served: see `core/wire/containment.ts`. */
  report(error: unknown): void;
  /** Why the client may not make such a request; undefined when it may. Without TLS it always may. */
  refusal(needs: Permission): string | undefined;
}

export interface DialledWire extends WireConnection {
  /** Sends nothing more. Answers still arrive, until the other end closes. */
  end(): void;
  /** Sends a word in place of the first frame. The answer arrives as frames that are cut anywhere, and then `closed`. */
  sendWord(word: string): void;
}

interface WireEvents {
  /** A whole frame, without its length. It may be a part of a larger buffer: copy what is kept for long. */
  frame(frame: Uint8Array): void;
  /** After `send` answered false: there is room again. */
  drained(): void;
  /**
   * The last event.
   * @param why more about `protocol`, for a log.
   */
  closed(reason: CloseReason, why?: string): void;
}

/** What happens on a connection that was dialled. When the other end sends its FIN, the connection is `closed`. */
export interface DialledEvents extends WireEvents {
  opened(): void;
}

/**
 * What happens on a connection that was accepted. An event that throws closes the connection with `protocol`; the
 * process continues unless the exception `isFatal`.
 */
export interface AcceptedEvents extends WireEvents {
  /**
   * The client sends nothing more (FIN), but may still read. The server answers what it was asked and then calls
   * `close`; nobody else does.
   */
  ended(): void;
  /** One of the protocol's words came. From here on `send` writes its bytes without a length; `close` ends the answer. */
  word?(word: string): void;
}

export interface WireListenOptions {
  /** Port 0 takes a free one. A machine may listen on many ports. */
  readonly address: Address;
  readonly protocol: WireProtocol;
  /** Further connections are closed at once. A connection counts until both ends have closed it. */
  readonly connectionsMax: number;
  /** Told of a connection that the port closed before `accept` saw it. */
  readonly turnedAway?: (host: string, why: string) => void;
}

export interface WireNetwork {
  /**
   * @param accept gives the events of a new connection, or undefined to close it at once (an address that may not
   * connect, too many connections from one host).
   * @param done is given the address with the port in use, or an error that says what to do.
   * @returns its `close` ends the accepted connections too, and no event follows on them.
   */
  listen(
    options: WireListenOptions,
    accept: (connection: WireConnection) => AcceptedEvents | undefined,
    done: Done<Address>,
  ): Listener;
  connect(address: Address, protocol: WireProtocol, events: DialledEvents): DialledWire;
}
