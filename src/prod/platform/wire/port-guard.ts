import * as net from "node:net";
import { descriptorOf, descriptorsKept } from "../process/descriptors.ts";
import { descriptorsMax } from "../process/platform.ts";
import { decodeGreeting, type Greeting, greetingBytes, greetingMagic } from "./greeting.ts";
import { bindHost } from "./own-host.ts";

/** The first bytes that every HTTP/2 client sends. */
const preface = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", "latin1");
const http1 = /^(GET|HEAD|POST|PUT|DELETE|OPTIONS|PATCH|CONNECT|TRACE) /;
/** The first byte of a TLS handshake. */
const handshakeByte = 0x16;
/** The `protocol_version` alert, sent to a TLS client on a port without TLS. */
const noTls = Buffer.from([0x15, 0x03, 0x03, 0x00, 0x02, 0x02, 0x46]);
const http1Response =
  "HTTP/1.1 400 Bad Request\r\nConnection: close\r\nContent-Type: text/plain\r\n\r\n" +
  "This port speaks gRPC and frames. Health and metrics are on the node's HTTP port.\n";

/** A connection that sends no greeting or preface within this time is dropped. */
const prefaceMsMax = 10_000;
/** File descriptors kept for the log, peers and the rest of the process. */
const descriptorsReserved = 512;
const connectionsMaxDefault = 16_384;

/** Why a connection was rejected before it reached a protocol handler. */
export type GuardRefusal = "http1" | "garbage" | "silent" | "too-many" | "tls";

export interface GuardEvents {
  /** Called first, for every connection. */
  accepted?(socket: net.Socket): void;
  /** It began with a greeting. `secured` is set if it uses TLS. */
  greeted(socket: net.Socket, greeting: Greeting, secured: boolean): void;
  /** It began with the HTTP/2 preface. */
  http2(socket: net.Socket, secured: boolean): void;
  /** It began with a TLS handshake. Undefined if the port does not use TLS. */
  readonly handshake: ((socket: net.Socket) => void) | undefined;
  refused(reason: GuardRefusal, from: string): void;
  /** Whether the process is out of file descriptors. */
  isStarved?(): boolean;
}

/**
 * The listening socket, which detects the protocol from a connection's first bytes. Only a greeting or the
 * HTTP/2 preface gets through, so garbage, partial frames, HTTP/1 and idle connections cost only a socket
 * each.
 */
export class PortGuard {
  private readonly events: GuardEvents;
  private readonly server: net.Server;
  private readonly waiting = new Set<net.Socket>();
  /** A connection with a higher file descriptor is rejected. */
  private readonly lastDescriptor: number;

  constructor(events: GuardEvents) {
    this.events = events;
    const max = descriptorsMax();
    this.lastDescriptor = max - descriptorsKept(max);
    this.server = net.createServer({ noDelay: true }, (socket) => {
      events.accepted?.(socket);
      const isFull = descriptorOf(socket) > this.lastDescriptor || events.isStarved?.() === true;
      if (!isFull) return this.detectProtocol(socket, false);
      events.refused("too-many", socket.remoteAddress ?? "");
      socket.destroy();
    });
    this.server.maxConnections = connectionsMax();
    this.server.on("drop", (from) => events.refused("too-many", from?.remoteAddress ?? ""));
  }

  listen(
    at: { readonly host: string; readonly port: number },
    done: (error: Error | undefined) => void,
  ): void {
    const failed = (error: Error): void => done(error);
    this.server.once("error", failed);
    this.server.listen({ host: bindHost(at.host), port: at.port, backlog: 1_024 }, () => {
      this.server.removeListener("error", failed);
      // Running out of descriptors fails an accept, not the listener.
      this.server.on("error", () => undefined);
      done(undefined);
    });
  }

  /** The bound port, which is useful when port 0 was requested. */
  get port(): number {
    const address = this.server.address();
    return address !== null && typeof address === "object" ? address.port : 0;
  }

  /** Rejects a client that would use the descriptors reserved for peers. @returns whether it did. */
  rejectIfOverLimit(client: net.Socket): boolean {
    if (descriptorOf(client) <= this.lastDescriptor * (1 - peersShare)) return false;
    this.events.refused("too-many", client.remoteAddress ?? "");
    client.destroy();
    return true;
  }

  close(): void {
    this.server.close();
    for (const socket of this.waiting) socket.destroy();
  }

  /** @param secured the connection already uses TLS, so a second handshake is not allowed. */
  detectProtocol(socket: net.Socket, secured: boolean): void {
    this.waiting.add(socket);
    const from = socket.remoteAddress ?? "";
    const stopWaiting = (): void => {
      clearTimeout(timer);
      this.waiting.delete(socket);
      socket.removeAllListeners("readable");
    };
    const refuse = (reason: GuardRefusal, response: string | Uint8Array = ""): void => {
      stopWaiting();
      this.events.refused(reason, from);
      if (response.length === 0) return void socket.destroy();
      socket.resume();
      socket.end(response, () => socket.destroy());
    };
    /** Hands the socket over, with the bytes already read. */
    const pass = (seen: Buffer, to: (socket: net.Socket) => void): void => {
      stopWaiting();
      socket.removeListener("close", stopWaiting);
      // Only after removing our listener: `unshift` makes the socket readable again.
      if (seen.length > 0) socket.unshift(seen);
      to(socket);
    };
    const timer = setTimeout(() => refuse("silent"), prefaceMsMax);
    timer.unref();
    socket.on("error", () => socket.destroy());
    socket.once("close", stopWaiting);
    let seen: Buffer = Buffer.alloc(0);
    socket.on("readable", () => {
      const more = socket.read() as Buffer | null;
      if (more === null) return;
      seen = seen.length === 0 ? more : Buffer.concat([seen, more]);
      const { handshake } = this.events;
      if (seen[0] === handshakeByte && !secured)
        return handshake === undefined ? refuse("tls", noTls) : pass(seen, handshake);
      if (matchesPrefix(seen, greetingMagic)) {
        if (seen.length < greetingBytes) return;
        const greeting = decodeGreeting(seen);
        return pass(seen.subarray(greetingBytes), (whole) => this.events.greeted(whole, greeting, secured));
      }
      const length = Math.min(seen.length, preface.length);
      if (preface.compare(seen, 0, length, 0, length) !== 0) {
        if (http1.test(seen.toString("latin1", 0, 8))) refuse("http1", http1Response);
        else refuse("garbage");
      } else if (length === preface.length) pass(seen, (whole) => this.events.http2(whole, secured));
    });
  }
}

/** Whether the bytes received so far match the prefix. */
function matchesPrefix(bytes: Uint8Array, beginning: Uint8Array): boolean {
  return beginning.every((byte, at) => at >= bytes.length || bytes[at] === byte);
}

/** The share of a port's connections that is reserved, so that peers can always reconnect. */
const peersShare = 1 / 8;

/** The hard limit on a port's clients, regardless of configuration. */
export function clientsMax(): number {
  return Math.floor(connectionsMax() * (1 - peersShare));
}

/** The file descriptor limit, less what the log needs. */
function connectionsMax(): number {
  return Math.max(64, Math.min(connectionsMaxDefault, descriptorsMax() - descriptorsReserved));
}
