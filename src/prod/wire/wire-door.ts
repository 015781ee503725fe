import type * as net from "node:net";
import type { AcceptedEvents, RemoteEnd, WireConnection, WireListenOptions } from "../../core/io/wire.ts";
import { WireStream } from "../../core/wire/wire-stream.ts";
import { isLoopback } from "../base/address.ts";
import type { Turns } from "../base/turn.ts";
import type { Contained } from "./contained-log.ts";
import { logContained } from "./contained-log.ts";
import { IncomingBudget } from "./frame-socket.ts";
import { bufferLimits } from "./frame-stream.ts";
import { clientsMax } from "./port-guard.ts";
import { SocketPipe } from "./socket-pipe.ts";

/** For frames that are still coming in, of all connections of a listener together; two of the largest fit always. */
const incomingBytesMax = 128 * 1_024 * 1_024;
/** How often it is looked whether a client that owes a frame goes on. */
const standstillMsMax = 30_000;

interface Guest {
  readonly pipe: SocketPipe;
  readonly stream: WireStream;
  /** What had come when it was last looked; -1 before that. */
  received: number;
}

/** Who comes in at one listener of a foreign protocol. */
export class WireDoor {
  readonly connectionsMax: number;
  private readonly options: WireListenOptions;
  private readonly accept: (connection: WireConnection) => AcceptedEvents | undefined;
  private readonly turns: Turns;
  private readonly contained: Contained;
  private readonly budget: IncomingBudget;
  private readonly guests = new Set<Guest>();
  private readonly sweeps: NodeJS.Timeout;

  constructor(
    options: WireListenOptions,
    accept: WireDoor["accept"],
    turns: Turns,
    contained: Contained = logContained(),
  ) {
    this.contained = contained;
    this.options = options;
    this.accept = accept;
    this.turns = turns;
    this.connectionsMax = Math.min(options.connectionsMax, clientsMax());
    this.budget = new IncomingBudget(Math.max(incomingBytesMax, 2 * options.protocol.frameBytesMax));
    this.sweeps = setInterval(() => this.sweep(), standstillMsMax).unref();
  }

  /** @param refusal what the client's certificate does not allow. */
  meet(socket: net.Socket, refusal?: WireConnection["refusal"]): void {
    // It is gone already.
    if (socket.remoteAddress === undefined) return void socket.destroy();
    const pipe = new SocketPipe(socket, this.turns);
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
    });
    pipe.attach(stream);
    const guest: Guest = { pipe, stream, received: -1 };
    this.guests.add(guest);
    socket.once("close", () => this.guests.delete(guest));
    this.turns.enter();
    const events = this.accept(stream);
    if (events === undefined) stream.close();
    else stream.accept(events);
  }

  /** A connection was closed, for there are too many. */
  full(from = ""): void {
    this.options.turnedAway?.(remoteOf(from, 0).host, `${this.connectionsMax} connections are open`);
  }

  /** Ends every connection in order. */
  close(): void {
    clearInterval(this.sweeps);
    for (const { stream } of this.guests) stream.close();
  }

  /** Ends connections that owe a first frame, or the rest of one, and have sent nothing since the last call. */
  sweep(): void {
    for (const guest of this.guests) {
      const { pipe, stream, received } = guest;
      guest.received = pipe.received;
      if (received !== pipe.received || !stream.isWaiting) continue;
      stream.lost("timeout", "it owes a frame, and sends nothing");
      pipe.reset();
    }
  }
}

function remoteOf(address: string, port: number): RemoteEnd {
  // IPv4 on a socket that takes IPv6 too.
  const host = address.replace(/^::ffff:(?=\d+\.)/i, "");
  return { host, port, isLoopback: isLoopback(host) };
}
