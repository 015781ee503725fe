import type * as net from "node:net";
import { type Micros, millisecond } from "../../../core/base/units.ts";
import type { AcceptedEvents, RemoteEnd, WireConnection, WireListenOptions } from "../../../core/io/wire.ts";
import { WireStream } from "../../../core/wire/wire-stream.ts";
import { isLoopback } from "../process/address.ts";
import type { Turns } from "../process/turn.ts";
import { type Contained, logContained } from "./contained-log.ts";
import { IncomingBudget } from "./frame-socket.ts";
import { bufferLimits } from "./frame-stream.ts";
import { clientsMax } from "./port-guard.ts";
import { SocketPipe } from "./socket-pipe.ts";

/**
 * The budget for partly received frames, across a listener's connections. Two frames of maximum size always
 * fit.
 */
const incomingBytesMax = 128 * 1_024 * 1_024;
/** How often to check that a client with an incomplete frame is making progress. */
const stallMsMax = 30_000;
/** Far below an election timeout, so that one client's burst of requests does not cost a server its leadership. */
const timeSlice: Micros = 10 * millisecond;

interface ClientConnection {
  readonly pipe: SocketPipe;
  readonly stream: WireStream;
  /** Bytes received at the last check; -1 before the first. */
  received: number;
}

/** Accepts the connections of one listener for a third-party protocol. */
export class WireAcceptor {
  readonly connectionsMax: number;
  private readonly options: WireListenOptions;
  private readonly accept: (connection: WireConnection) => AcceptedEvents | undefined;
  private readonly turns: Turns;
  private readonly contained: Contained;
  private readonly budget: IncomingBudget;
  private readonly clients = new Set<ClientConnection>();
  private readonly sweeps: NodeJS.Timeout;

  constructor(
    options: WireListenOptions,
    accept: WireAcceptor["accept"],
    turns: Turns,
    contained: Contained = logContained(),
  ) {
    this.contained = contained;
    this.options = options;
    this.accept = accept;
    this.turns = turns;
    this.connectionsMax = Math.min(options.connectionsMax, clientsMax());
    this.budget = new IncomingBudget(Math.max(incomingBytesMax, 2 * options.protocol.frameBytesMax));
    this.sweeps = setInterval(() => this.sweep(), stallMsMax).unref();
  }

  /** @param refusal checks a permission against the client's certificate. */
  adopt(socket: net.Socket, refusal?: WireConnection["refusal"], subject?: string): void {
    // The socket has already closed.
    if (socket.remoteAddress === undefined) return void socket.destroy();
    const pipe = new SocketPipe(socket, this.turns, timeSlice);
    const { protocol } = this.options;
    const { budget } = this;
    const remote = remoteOf(socket.remoteAddress, socket.remotePort ?? 0);
    const contained = (error: unknown): void =>
      this.contained(error, `${protocol.name}, client ${remote.host}`);
    const stream = new WireStream(pipe, true, {
      protocol,
      remote,
      limits: bufferLimits.client,
      budget,
      contained,
      refusal,
      subject,
    });
    pipe.attach(stream);
    const client: ClientConnection = { pipe, stream, received: -1 };
    this.clients.add(client);
    socket.once("close", () => this.clients.delete(client));
    this.turns.enter();
    const events = this.accept(stream);
    if (events === undefined) stream.close();
    else stream.accept(events);
  }

  /** Reports a connection that was dropped by the connection limit. */
  reportOverLimit(from = ""): void {
    this.options.turnedAway?.(remoteOf(from, 0).host, `${this.connectionsMax} connections are open`);
  }

  /** Closes every connection gracefully. */
  close(): void {
    clearInterval(this.sweeps);
    for (const { stream } of this.clients) stream.close();
  }

  /**
   * Closes the connections whose first or current frame is incomplete, and that have sent nothing since the
   * last call.
   */
  sweep(): void {
    for (const client of this.clients) {
      const { pipe, stream, received } = client;
      client.received = pipe.received;
      if (received !== pipe.received || !stream.isWaiting) continue;
      stream.lost("timeout", "the client stalled before completing a frame");
      pipe.reset();
    }
  }
}

function remoteOf(address: string, port: number): RemoteEnd {
  // Unwrap an IPv4-mapped address from a dual-stack socket.
  const host = address.replace(/^::ffff:(?=\d+\.)/i, "");
  return { host, port, isLoopback: isLoopback(host) };
}
