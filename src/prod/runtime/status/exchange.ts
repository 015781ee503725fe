import * as http2 from "node:http2";
import * as net from "node:net";
import type { CloseReason } from "../../../core/io/network.ts";
import type { WireProtocol } from "../../../core/io/wire.ts";
import { splitAddress } from "../../platform/process/address.ts";
import { Turns } from "../../platform/process/turn.ts";
import type { TlsContext } from "../../platform/tls/tls-context.ts";
import { closeReasonOf } from "../../platform/wire/dialled.ts";
import { hostTlsOptions, whyDistrusted } from "../../platform/wire/tls-dial.ts";
import { dialWire } from "../../platform/wire/wire-dial.ts";
import type { ReportFailure } from "./report.ts";

/** One request on a connection of its own, so that no earlier state can pass for a response. */
export interface Exchange {
  readonly address: string;
  readonly context: TlsContext | undefined;
  readonly timeoutMs: number;
}

type Outcome = Uint8Array | ReportFailure;

const responseBytesMax = 4 * 1_024 * 1_024;
const grpcHeaderBytes = 5;
const grpcUnimplemented = "12";

/** @param begin returns a function that closes the connection. */
function exchange(
  { timeoutMs }: Exchange,
  begin: (end: (outcome: Outcome) => void) => () => void,
): Promise<Outcome> {
  return new Promise((resolve) => {
    let close = (): void => undefined;
    const end = (outcome: Outcome): void => {
      clearTimeout(timer);
      resolve(outcome);
      close();
    };
    // If this process was stalled itself, the response may be waiting already.
    const expire = (): void => end({ kind: "silent", why: `the request timed out after ${timeoutMs} ms` });
    const timer = setTimeout(() => setImmediate(expire), timeoutMs);
    try {
      close = begin(end);
    } catch (error) {
      // Addresses come from other servers.
      end({ kind: "refused", why: (error as Error).message });
    }
  });
}

function failureOf(reason: CloseReason, { context }: Exchange): ReportFailure {
  if (reason === "refused") return { kind: "down", why: "it accepts no connections" };
  if (reason === "no-host") return unknownHost;
  if (reason === "timeout") return { kind: "silent", why: "the connection timed out" };
  const guess =
    context === undefined
      ? "it may require TLS, be at its limit of connections, or be another kind of server"
      : "it may not use TLS, or rejects the certificate";
  return { kind: "refused", code: "closed", why: `it closed the connection; ${guess}` };
}

function handshakeFailure(why: string, error: NodeJS.ErrnoException | undefined): ReportFailure {
  const code = error?.code;
  const isOutOfDate = code === "CERT_HAS_EXPIRED" || code === "CERT_NOT_YET_VALID";
  return { kind: "refused", why, ...(isOutOfDate && { code: "certificate" }) };
}

function dial(to: Exchange, end: (failure: ReportFailure) => void, protocols?: string[]): net.Socket {
  const at = splitAddress(to.address);
  const socket =
    to.context === undefined
      ? net.connect(at)
      : to.context.connect({ ...at, ...hostTlsOptions(at.host), ALPNProtocols: protocols });
  return socket.on("error", (error) => {
    const why = whyDistrusted(error, to.address);
    end(why === undefined ? failureOf(closeReasonOf(error), to) : handshakeFailure(why, error));
  });
}

/** Collects a stream's bytes. @returns a function that joins them. */
function gather(stream: NodeJS.ReadableStream, end: (failure: ReportFailure) => void): () => Buffer {
  const chunks: Buffer[] = [];
  let bytes = 0;
  stream.on("data", (chunk: Buffer) => {
    chunks.push(chunk);
    bytes += chunk.length;
    if (bytes > responseBytesMax) end({ kind: "refused", why: "its response is too long" });
  });
  return () => Buffer.concat(chunks);
}

/** Sends one of ZooKeeper's four-letter words. */
export function sendWord(to: Exchange, word: string): Promise<Outcome> {
  return exchange(to, (end) => {
    const socket = dial(to, end);
    const received = gather(socket, end);
    socket.on("close", () => end(received().length > 0 ? received() : failureOf("closed", to)));
    socket.write(word);
    return () => socket.destroy();
  });
}

/** Sends one frame of BookKeeper's or RocketMQ's protocol, and returns the first that arrives. */
export function sendFrame(to: Exchange, protocol: WireProtocol, request: Uint8Array): Promise<Outcome> {
  return exchange(to, (end) => {
    let distrust: ReportFailure | undefined;
    const distrusted = (why: string, error?: Error): void => {
      distrust = handshakeFailure(why, error);
    };
    const wire = dialWire(
      to.address,
      protocol,
      {
        opened: () => void wire.send(request),
        frame: (frame) => end(frame.slice()),
        drained: () => undefined,
        // The reason for a failed handshake follows this event.
        closed: (reason) => void setImmediate(() => end(distrust ?? failureOf(reason, to))),
      },
      { turns: new Turns(), context: to.context, distrusted },
    );
    return () => wire.close();
  });
}

/** Makes a gRPC call with an empty request. grpc-js would hide why a connection failed, and delay the next one. */
export function callGrpc(to: Exchange, path: string): Promise<Outcome> {
  return exchange(to, (end) => {
    const socket = dial(to, end, ["h2"]);
    const lost = (): void => void setImmediate(() => end(failureOf("closed", to)));
    const session = http2.connect("http://server", { createConnection: () => socket }).on("error", lost);
    const call = session.request({
      ":method": "POST",
      ":path": path,
      "content-type": "application/grpc",
      te: "trailers",
    });
    const received = gather(call, end);
    let result: http2.IncomingHttpHeaders = {};
    const note = (headers: http2.IncomingHttpHeaders): void => {
      result = headers;
    };
    call.on("response", note).on("trailers", note).on("error", lost);
    call.on("close", () => {
      const status = result["grpc-status"];
      if (status === undefined) lost();
      else if (status === "0") end(received().subarray(grpcHeaderBytes));
      else if (status === grpcUnimplemented) end(noReport);
      else end({ kind: "refused", why: unescaped(String(result["grpc-message"])) });
    });
    call.end(new Uint8Array(grpcHeaderBytes));
    return () => {
      session.destroy();
      socket.destroy();
    };
  });
}

export const unknownHost: ReportFailure = { kind: "silent", why: "its host name is not known" };

export const otherServer: ReportFailure = {
  kind: "down",
  code: "other-server",
  why: "another server responds at its address",
};

export const noReport: ReportFailure = {
  kind: "no-report",
  why: "it is an Apache server or an earlier version of quorumlog",
};

function unescaped(message: string): string {
  try {
    return decodeURIComponent(message);
  } catch {
    return message;
  }
}
