import * as http2 from "node:http2";
import type * as net from "node:net";
import { type Server, ServerInterceptingCall, type ServerInterceptor, status } from "@grpc/grpc-js";
import { assert } from "../../../core/base/assert.ts";
import { actionOfMethod } from "../../platform/tls/access-control.ts";
import { addressOf } from "../../platform/tls/tls-acceptor.ts";
import type { PortSecurity } from "../../platform/wire/port-security.ts";
import { sessionSettings, unsentBytesMax, windowBytes } from "./grpc-options.ts";
import type { IncomingCall, IncomingCalls } from "./incoming-calls.ts";
import type { LogConnection } from "./log-connection.ts";

/** An unauthorised client gets one response, and is disconnected after this long at the latest. */
const unauthorisedMsMax = 5_000;
/** How long a graceful close may take. */
const closeMsMax = 1_000;

/** Tracks and limits the connections that carry calls. */
export interface GrpcClients {
  /**
   * Registers a new connection.
   * @param from the remote address, as calls report it.
   * @returns undefined if the connection limit is reached.
   */
  connected(from: string, unsentBytes: () => number): LogConnection | undefined;
}

export interface GrpcAcceptorOptions {
  readonly security: PortSecurity;
  readonly incoming: IncomingCalls;
  readonly clients: GrpcClients | undefined;
  /** Called when a connection exceeds the connection limit. */
  onLimitExceeded(from: string): void;
}

type Stream = http2.ServerHttp2Stream;
type Headers = http2.IncomingHttpHeaders;
type StreamListener = (stream: Stream, headers: Headers, flags: number, rawHeaders: string[]) => void;

/** A connection and its open calls. */
class GrpcClientConnection {
  readonly streams = new Set<Stream>();
  readonly from: string;
  /** It has no permissions. */
  readonly unauthorised: boolean;
  /** It exceeds the connection limit: its first call is rejected, and then it is closed. */
  overLimit = false;
  served: LogConnection | undefined;

  constructor(from: string, unauthorised: boolean) {
    this.from = from;
    this.unauthorised = unauthorised;
  }

  /** Whether it is closed after its first call. */
  get mustClose(): boolean {
    return this.unauthorised || this.overLimit;
  }

  unsentBytes(): number {
    return unsentBytesOf(this.streams);
  }
}

function unsentBytesOf(streams: Iterable<Stream>): number {
  let bytes = 0;
  for (const { writableLength } of streams) bytes += writableLength;
  return bytes;
}

/**
 * Admission control in front of grpc-js, which accepts any connection, buffers a whole message before a
 * handler sees it, and has no memory limit across calls. This class counts connections, rejects calls based
 * on their headers, and charges incoming bytes to a budget until they are consumed.
 */
export class GrpcAcceptor {
  private readonly options: GrpcAcceptorOptions;
  private readonly connections = new WeakMap<http2.Http2Session, GrpcClientConnection>();
  private arriving: GrpcClientConnection | undefined;
  /** The accounting for the call that grpc-js is creating right now. */
  private currentCall: IncomingCall | undefined;

  constructor(options: GrpcAcceptorOptions) {
    this.options = options;
  }

  /**
   * Releases the budget for messages buffered inside grpc-js. An interceptor also keeps cancelled calls from
   * being served.
   */
  get interceptor(): ServerInterceptor {
    return ({ requestStream }, call) => {
      const { currentCall } = this;
      return new ServerInterceptingCall(call, {
        // By default grpc-js would advertise compression, which we reject.
        sendMetadata: (metadata, next) => {
          metadata.set("grpc-accept-encoding", "identity");
          next(metadata);
        },
        start: (next) =>
          next({
            onReceiveHalfClose: (pass) => {
              if (!requestStream) currentCall?.takenAll();
              pass();
            },
            onCancel: () => currentCall?.end(),
          }),
      });
    };
  }

  /** The current call's accounting. A streaming handler must read it as soon as it starts. */
  get incoming(): IncomingCall | undefined {
    return this.currentCall;
  }

  /** Attaches to a server, which must already have all its services and its injector. */
  attach(server: Server): void {
    for (const host of hostsOf(server)) {
      intercept(host, (stream, headers, pass) => this.onStream(stream, headers, pass));
      host.updateSettings(sessionSettings);
      host.on("session", (session) => this.onSession(session));
    }
  }

  /** @param inject passes the connection to grpc-js, synchronously. */
  accept(socket: net.Socket, inject: (socket: net.Socket) => void): void {
    const { security, clients, onLimitExceeded } = this.options;
    const connection = new GrpcClientConnection(
      addressOf(socket),
      security.isUnauthenticated(addressOf(socket)),
    );
    if (!connection.unauthorised && clients !== undefined) {
      connection.served = clients.connected(connection.from, () => connection.unsentBytes());
      if (connection.served === undefined) {
        onLimitExceeded(socket.remoteAddress ?? "");
        connection.overLimit = true;
      }
      socket.once("close", () => connection.served?.close());
      if (socket.destroyed) connection.served?.close();
    }
    this.arriving = connection;
    inject(socket);
    this.arriving = undefined;
  }

  private onSession(session: http2.ServerHttp2Session): void {
    const { arriving } = this;
    if (arriving === undefined) return session.destroy();
    this.connections.set(session, arriving);
    session.setLocalWindowSize(sessionSettings.initialWindowSize ?? 0);
    if (arriving.mustClose) closeSession(session, unauthorisedMsMax);
  }

  /** @param pass lets grpc-js create the call, synchronously. */
  private onStream(stream: Stream, headers: Headers, pass: () => void): void {
    const connection = stream.session && this.connections.get(stream.session);
    // A stream that was reset in the packet that opened it is closed but not yet destroyed. Responding to it
    // would throw.
    if (stream.destroyed || stream.closed || connection === undefined) return void stream.destroy();
    const why = this.refusal(connection, headers);
    if (why !== undefined) return refuse(stream, why, connection.mustClose);
    const call = this.options.incoming.begin(() => stream.close(http2.constants.NGHTTP2_ENHANCE_YOUR_CALM));
    connection.streams.add(stream);
    stream.on("drain", () => connection.served?.drained());
    stream.once("close", () => {
      call.end();
      connection.streams.delete(stream);
      connection.served?.drained();
    });
    meterIncoming(stream, call);
    this.currentCall = call;
    pass();
    this.currentCall = undefined;
  }

  private refusal(
    { from, unauthorised, overLimit }: GrpcClientConnection,
    headers: Headers,
  ): Refusal | undefined {
    if (overLimit) return tooManyClients;
    const method = String(headers[":path"]).split("/").at(-1) ?? "";
    const action = Object.hasOwn(actionOfMethod, method) ? actionOfMethod[method] : undefined;
    if (unauthorised || action !== undefined) {
      const why = this.options.security.refusal(from, "client", action ?? "read");
      if (why !== undefined) return { ...notAuthorised, text: why };
    }
    // Default deny: a method without a role is not served, even if a handler is registered for it.
    if (action === undefined) return unknownMethod;
    const encoding = headers["grpc-encoding"] ?? "identity";
    return encoding === "identity" ? undefined : compressed;
  }
}

interface Refusal {
  readonly code: status;
  readonly text: string;
  readonly trailers: { readonly [name: string]: string };
}

const unknownMethod: Refusal = {
  code: status.UNIMPLEMENTED,
  text: "the server has no such method",
  trailers: {},
};

const notAuthorised: Omit<Refusal, "text"> = {
  code: status.PERMISSION_DENIED,
  trailers: { "quorumlog-code": "not-authorised", "quorumlog-retry": "never" },
};

/** Send a status, not just a GOAWAY: clients react to that by reconnecting immediately, hundreds of times. */
const tooManyClients: Refusal = {
  code: status.RESOURCE_EXHAUSTED,
  text: "this node has reached its client connection limit",
  trailers: { "quorumlog-code": "pending-full", "quorumlog-retry": "later" },
};

/** A few compressed bytes could expand to a full-size message in memory. */
const compressed: Refusal = {
  code: status.UNIMPLEMENTED,
  text: "this node does not accept compressed messages",
  trailers: { "grpc-accept-encoding": "identity" },
};

const tooManyUnreadBytes: Refusal = {
  code: status.RESOURCE_EXHAUSTED,
  text: `this connection has more than ${unsentBytesMax} bytes of unread responses; read or cancel its other calls`,
  trailers: { "quorumlog-code": "pending-full", "quorumlog-retry": "later" },
};

/** Rejects a call without reading it. Its input is discarded. */
function refuse(stream: Stream, { code, text, trailers }: Refusal, mustClose: boolean): void {
  const { session } = stream;
  stream.on("error", () => undefined);
  stream.respond(
    {
      ":status": 200,
      "content-type": "application/grpc+proto",
      "grpc-status": code,
      "grpc-message": encodeURI(text),
      ...trailers,
    },
    { endStream: true },
  );
  // In the same turn, Node.js would send the reset and drop the response.
  setImmediate(() => stream.close(http2.constants.NGHTTP2_NO_ERROR));
  if (mustClose && session !== undefined) closeSession(session, closeMsMax, true);
}

/** Closes a connection when its calls have finished, or after a timeout. */
function closeSession(session: http2.Http2Session, milliseconds: number, now = false): void {
  if (now) session.close();
  const timer = setTimeout(() => session.destroy(), milliseconds);
  timer.unref();
  session.once("close", () => clearTimeout(timer));
}

/** Charges a stream's input as it arrives. Flow control limits only data that has not been received yet. */
function meterIncoming(stream: Stream, call: IncomingCall): void {
  const push = stream.push.bind(stream);
  stream.push = (chunk: Buffer | null): boolean => {
    if (chunk === null) return push(null);
    if (!call.take(chunk)) return true;
    // Copy the chunk: even one byte would retain the whole socket buffer that it is a slice of.
    const copy = Buffer.allocUnsafeSlow(chunk.length);
    copy.set(chunk);
    return push(copy);
  };
}

interface HostEvents {
  on(event: "connection", listener: (socket: net.Socket) => void): void;
  on(event: "session", listener: (session: http2.ServerHttp2Session) => void): void;
  on(event: "stream", listener: StreamListener): void;
  prependListener(event: "stream", listener: StreamListener): void;
}
type Host = HostEvents & Pick<http2.Http2Server, "listeners" | "removeAllListeners" | "updateSettings">;

/** Shows each new stream to `meet` first. The host's other listeners get it only if `meet` calls `pass`. */
function intercept(host: Host, onStream: (stream: Stream, headers: Headers, pass: () => void) => void): void {
  const downstream = host.listeners("stream") as StreamListener[];
  host.removeAllListeners("stream");
  host.on("stream", (stream, headers, flags, rawHeaders) =>
    onStream(stream, headers, () => {
      for (const listener of downstream) listener.call(host, stream, headers, flags, rawHeaders);
    }),
  );
}

/** Refuses the new calls of a connection while its open calls have more than `unsentBytesMax` to send. */
export function limitUnsentBytes(server: Server): void {
  const open = new WeakMap<http2.Http2Session, Set<Stream>>();
  for (const host of hostsOf(server))
    intercept(host, (stream, _, pass) => {
      const { session } = stream;
      // Responding to a stream that is already reset would throw.
      if (stream.destroyed || stream.closed || session === undefined) return void stream.destroy();
      const streams = open.get(session) ?? new Set();
      if (unsentBytesOf(streams) > unsentBytesMax) return refuse(stream, tooManyUnreadBytes, false);
      open.set(session, streams.add(stream));
      stream.once("close", () => streams.delete(stream));
      pass();
    });
}

/** Raises the flow-control windows of connections and streams above the default of 64 KiB. */
export function widenWindows(server: Server): void {
  for (const host of hostsOf(server)) {
    host.updateSettings(sessionSettings);
    host.on("session", (session) => session.setLocalWindowSize(windowBytes));
  }
}

/** The HTTP/2 servers inside grpc-js. The field is private, so the version of grpc-js is pinned. */
export function hostsOf(server: Server): readonly Host[] {
  const { http2Servers } = server as unknown as { http2Servers?: ReadonlyMap<Host, unknown> };
  assert(http2Servers instanceof Map && http2Servers.size > 0, "grpc-js 1.14.7 keeps its servers in a map");
  return [...(http2Servers.keys() as Iterable<Host>)];
}
