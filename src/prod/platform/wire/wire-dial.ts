import * as net from "node:net";
import type { Address } from "../../../core/io/network.ts";
import type { OutboundEvents, OutboundWire, RemoteEnd, WireProtocol } from "../../../core/io/wire.ts";
import { WireStream } from "../../../core/wire/wire-stream.ts";
import { isLoopback, splitAddress } from "../process/address.ts";
import type { Turns } from "../process/turn.ts";
import type { TlsContext } from "../tls/tls-context.ts";
import { startConnectTimer } from "./connect-timer.ts";
import { closeReasonOf } from "./dialled.ts";
import { bufferLimits } from "./frame-stream.ts";
import { SocketPipe } from "./socket-pipe.ts";
import { requestUpgrade } from "./start-tls.ts";
import { hostTlsOptions, whyDistrusted } from "./tls-dial.ts";

/** An outbound connection fails with `timeout` if it is not established within this time after DNS resolution. */
const connectMsMax = 5_000;

export interface WireDialOptions {
  readonly turns: Turns;
  /** With it, nothing is ever sent in plaintext. */
  readonly context: TlsContext | undefined;
  /** The server has no TLS, or failed verification. */
  readonly distrusted: ((why: string, cause?: Error) => void) | undefined;
}

/** Connects to a server of a third-party protocol. */
export function dialWire(
  address: Address,
  protocol: WireProtocol,
  events: OutboundEvents,
  { turns, context, distrusted }: WireDialOptions,
): OutboundWire {
  const { host, port } = splitAddress(address);
  const to = { host, port, noDelay: true, allowHalfOpen: true };
  const { upgrade } = protocol;
  const socket =
    context === undefined || upgrade !== undefined
      ? net.connect(to)
      : context.connect({ ...to, ...hostTlsOptions(host) });
  turns.handles.addSocket(socket);
  const remote: RemoteEnd = { host, port, isLoopback: isLoopback(host) };
  const pipe = new SocketPipe(socket, turns);
  const stream = new WireStream(pipe, false, { protocol, remote, limits: bufferLimits.client });
  stream.dial(events);
  const stopTimer = startConnectTimer(socket, {
    host,
    timeoutMs: connectMsMax,
    progress: () => stream.progress(),
    timedOut: () => {
      stream.lost("timeout");
      pipe.reset();
    },
  });
  const attach = (ready: net.Socket): void => {
    pipe.attach(stream, ready);
    ready.once("error", (error) => {
      const why = whyDistrusted(error, address);
      if (why !== undefined) distrusted?.(why, error);
    });
    ready.once(context === undefined ? "connect" : "secureConnect", () => {
      stopTimer();
      stream.opened();
    });
  };
  if (context === undefined || upgrade === undefined) {
    attach(socket);
    return stream;
  }
  const lost = (error?: Error | boolean): void =>
    stream.lost(closeReasonOf(error instanceof Error ? error : undefined));
  socket.on("error", lost).on("close", lost);
  requestUpgrade(socket, upgrade, (isAccepted) => {
    socket.off("error", lost).off("close", lost);
    if (isAccepted) return attach(context.connect({ ...hostTlsOptions(host), socket }));
    const why = `${address} refuses to start TLS: give it tlsCert, tlsKey and tlsCa`;
    socket.destroy();
    distrusted?.(why);
    stream.lost("protocol", why);
  });
  return stream;
}
