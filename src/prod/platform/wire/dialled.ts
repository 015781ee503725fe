import * as net from "node:net";
import { LogError } from "../../../core/base/errors.ts";
import type { Address, CloseReason, Service } from "../../../core/io/network.ts";
import { splitAddress } from "../process/address.ts";
import type { Handles } from "../process/handles.ts";
import { startConnectTimer } from "./connect-timer.ts";
import { listenTo } from "./frame-port.ts";
import { SocketDuplex } from "./frame-socket.ts";
import type { Duplex, FrameStream } from "./frame-stream.ts";
import { decodeGreetingResponse, encodeGreeting, type GreetingResponse, type Refused } from "./greeting.ts";
import { type TlsDial, tlsOptions, whyDistrusted } from "./tls-dial.ts";

/** A connection fails with `timeout` if it is not accepted within this time after DNS resolution. */
const handshakeMsMax = 3_000;

export interface DialledOptions {
  readonly address: Address;
  readonly service: Service;
  readonly stream: FrameStream;
  readonly handles: Handles;
  /** Without it, the connection is plaintext. */
  readonly dial: TlsDial | undefined;
  /** The connection was rejected. If authentication failed, reconnecting will not help. */
  refused(refusal: Refused): void;
  /** The remote end speaks a different protocol. */
  wrongProtocol(why: string): void;
}

/**
 * Connects, sends the greeting, and passes everything after the response to the stream. Each event runs in
 * its own turn.
 */
export function dial(options: DialledOptions): Duplex {
  const { address, service, stream } = options;
  if (address === "") {
    setImmediate(() => stream.finish("no-host"));
    return new SocketDuplex(new net.Socket(), false);
  }
  const socket = connected(options);
  options.handles.addSocket(socket);
  socket.write(encodeGreeting(service));
  let seen: Buffer = Buffer.alloc(0);
  const stopTimer = startConnectTimer(socket, {
    host: splitAddress(address).host,
    timeoutMs: handshakeMsMax,
    progress: () => stream.progress(),
    timedOut: () => stream.finish("timeout", true),
  });
  const finish = (reason: CloseReason): void => {
    stopTimer();
    stream.finish(reason);
  };
  const ended = (error?: NodeJS.ErrnoException): void => {
    const why = error && whyDistrusted(error, address);
    if (why === undefined) finish(closeReasonOf(error));
    else refuse({ code: "not-authorised", why });
  };
  const onClosed = (): void => ended();
  const greeted = (chunk: Buffer): void => {
    seen = seen.length === 0 ? chunk : Buffer.concat([seen, chunk]);
    const response = responseIn(seen);
    if (response === undefined) return;
    if (response instanceof LogError) failProtocol(response);
    else if (response.refusal !== undefined)
      refuse({ ...response.refusal, why: `${address}: ${response.refusal.why}` });
    else {
      stopTimer();
      detach();
      const take = listenTo(socket, stream, finish);
      stream.opened();
      if (seen.length > response.bytes) take(seen.subarray(response.bytes));
    }
  };
  const detach = (): void => {
    socket.off("data", greeted).off("error", ended).off("end", onClosed).off("close", onClosed);
  };
  /** Closes the socket, and ignores the events that follow. */
  const hangUp = (): void => {
    stopTimer();
    detach();
    socket.on("error", () => undefined);
    socket.destroy();
  };
  const refuse = (refusal: Refused): void => {
    hangUp();
    if (!stream.isEnded) options.refused(refusal);
  };
  const failProtocol = (error: LogError): void => {
    hangUp();
    if (!stream.isEnded) options.wrongProtocol(`${address}: ${error.message}`);
    stream.finish("protocol");
  };
  socket.on("data", greeted).on("error", ended).on("end", onClosed).on("close", onClosed);
  return new SocketDuplex(socket, false);
}

function connected({ address, dial: secured }: DialledOptions): net.Socket {
  const to = splitAddress(address);
  const socket =
    secured === undefined
      ? net.connect(to)
      : secured.context.connect({ ...to, ...tlsOptions(secured, address) });
  // Otherwise small frames would be delayed by 40 ms.
  return socket.once("connect", () => socket.setNoDelay(true));
}

function responseIn(seen: Uint8Array): GreetingResponse | LogError | undefined {
  try {
    return decodeGreetingResponse(seen);
  } catch (error) {
    if (error instanceof LogError) return error;
    throw error;
  }
}

/** `refused` and `reset` indicate that the remote process is gone. */
export function closeReasonOf(error: NodeJS.ErrnoException | undefined): CloseReason {
  if (error?.code === "ETIMEDOUT") return "timeout";
  if (error?.code === "ENOTFOUND" || error?.code === "EAI_AGAIN") return "no-host";
  const unreachableCodes = ["ECONNREFUSED", "EHOSTUNREACH", "ENETUNREACH"];
  return unreachableCodes.includes(error?.code ?? "") ? "refused" : "reset";
}
