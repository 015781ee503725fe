import type * as net from "node:net";
import type { CloseReason, Service } from "../../../core/io/network.ts";
import type { Turns } from "../process/turn.ts";
import { addressOf } from "../tls/tls-acceptor.ts";
import {
  endSocket,
  FrameParser,
  type IncomingBudget,
  type ParserLimits,
  SocketDuplex,
} from "./frame-socket.ts";
import { bufferLimits, FrameStream } from "./frame-stream.ts";
import { encodeGreetingResponse, type Greeting, greetingVersion } from "./greeting.ts";
import type { Accept, PortSecurity } from "./port-security.ts";

/** TCP keepalive detects a peer or client whose machine died without closing the connection. */
const keepAliveMs = 30_000;
/** The size limit of a connection's first frame, before it has identified itself. */
const firstBytesMax = 64 * 1_024;
/** How often to check that a partly received frame, which holds memory, is making progress. */
const stallMsMax = 60_000;

export interface FramePortOptions {
  readonly turns: Turns;
  readonly security: PortSecurity;
  readonly accept: Accept;
  /** The budget for partly received frames, across all connections. */
  readonly incoming: IncomingBudget;
  /** The part of it that clients may use. */
  readonly fromClients: IncomingBudget;
  /** The message for a client that is rejected by the connection limit. */
  readonly full: string | undefined;
}

/** Accepts connections that carry frames: those of peers and of native clients. */
export class FramePort {
  private readonly options: FramePortOptions;
  private readonly streams = new Set<FrameStream>();

  constructor(options: FramePortOptions) {
    this.options = options;
  }

  /** Takes over a connection after its greeting. Any bytes after the greeting are still unread. */
  greeted(socket: net.Socket, greeting: Greeting): void {
    const { turns, security, accept } = this.options;
    const { version, service } = greeting;
    const from = addressOf(socket);
    if (version !== greetingVersion || service === undefined)
      return reject(socket, encodeGreetingResponse("not-understood", unsupportedGreetingText(version)));
    const why = security.refusal(from, service, "read");
    if (why !== undefined) return reject(socket, encodeGreetingResponse("refused", why));
    const stream = new FrameStream(turns, bufferLimits[service], service === "client");
    turns.enter();
    const events = security.admit(from, service, stream, accept);
    // The node may have closed it immediately, because of its connection limit.
    if (stream.isEnded)
      return reject(socket, encodeGreetingResponse("full", this.reportOverLimit(from, service)));
    this.streams.add(stream);
    socket.setKeepAlive(true, keepAliveMs);
    socket.write(encodeGreetingResponse("welcome"));
    stream.attach(new SocketDuplex(socket, true), events);
    stream.start();
    const onEnd = (reason: CloseReason): void => {
      this.streams.delete(stream);
      stream.finish(reason);
    };
    listenTo(socket, stream, onEnd, this.limitsOf(from, service));
  }

  private limitsOf(from: string, service: Service): ParserLimits {
    const { incoming, fromClients, security } = this.options;
    return {
      budget: service === "client" ? fromClients : incoming,
      firstBytesMax,
      onBudgetExceeded: () =>
        security.reportOverLimit(
          from,
          "partly received frames of other connections have used up the receive buffer",
        ),
    };
  }

  private reportOverLimit(from: string, service: Service): string {
    const { full = "this node has reached its client connection limit", security } = this.options;
    const why = service === "client" ? full : "this node has reached its peer connection limit";
    security.reportOverLimit(from, why);
    return why;
  }

  /** Closes every connection gracefully. */
  close(): void {
    for (const stream of [...this.streams]) stream.close();
    this.streams.clear();
  }
}

function unsupportedGreetingText(version: number): string {
  if (version === greetingVersion) return "the greeting names a service that this node does not know";
  return `the greeting has version ${version}, but this node speaks version ${greetingVersion}`;
}

function reject(socket: net.Socket, response: Uint8Array): void {
  socket.resume();
  endSocket(socket, response);
}

/**
 * Feeds a socket's input after the greeting to a stream.
 * @param onEnd is called at least once with the reason when the connection ends.
 * @returns a function that feeds in bytes that were already read.
 */
export function listenTo(
  socket: net.Socket,
  stream: FrameStream,
  onEnd: (reason: CloseReason) => void,
  limits?: ParserLimits,
): (chunk: Uint8Array) => void {
  const parser = new FrameParser((frame) => stream.receive(frame), limits);
  const take = (chunk: Uint8Array): void => {
    const parsed = parser.push(chunk);
    if (parsed === "more") return parser.isWithinFrame ? stream.receiving() : undefined;
    socket.off("data", take).resume();
    // The input is not a valid frame. Notify the remote end, if it is still reading.
    if (parsed === "broken") stream.finish("protocol", true);
    onEnd(parser.reason);
    if (!socket.writableEnded) endSocket(socket);
  };
  if (limits !== undefined) {
    const sweep = (): void => {
      if (!parser.abortIfStalled()) return;
      socket.off("data", take).resume();
      onEnd(parser.reason);
      new SocketDuplex(socket, true).end();
    };
    const sweeps = setInterval(sweep, stallMsMax).unref();
    socket.once("close", () => clearInterval(sweeps));
  }
  socket.on("data", take);
  socket.on("end", () => onEnd(parser.reason));
  socket.on("error", (error: NodeJS.ErrnoException) =>
    onEnd(error.code === "ETIMEDOUT" ? "timeout" : parser.reason),
  );
  socket.on("close", () => {
    parser.release();
    onEnd(parser.reason);
  });
  return take;
}
