import * as http2 from "node:http2";
import type * as net from "node:net";
import type * as tls from "node:tls";
import { TLSSocket } from "node:tls";

/** A message with gRPC's header; `length` can claim a false length. */
export function framed(message: Uint8Array, length = message.length): Buffer {
  const out = Buffer.alloc(5 + message.length);
  out.writeUInt32BE(length, 1);
  out.set(message, 5);
  return out;
}

function varint(value: number): number[] {
  const bytes: number[] = [];
  for (let left = value; ; left = Math.floor(left / 128)) {
    bytes.push(left < 128 ? left : (left % 128) + 128);
    if (left < 128) return bytes;
  }
}

/** `AppendRequest` and the like: bytes in field 2. */
export function appendOf(data: Uint8Array): Buffer {
  return framed(Buffer.concat([Buffer.from([0x12, ...varint(data.length)]), data]));
}

/** `GetRequest`: a number in field 2. */
export function getOf(index: number): Buffer {
  return framed(Buffer.from([0x10, ...varint(index)]));
}

export function tailOf(from: number, follow: boolean): Buffer {
  return framed(Buffer.from([0x10, ...varint(from), 0x18, follow ? 1 : 0]));
}

/** A call to the service that exposes everything the server sends. */
export class RawCall {
  readonly stream: http2.ClientHttp2Stream;
  /** The response headers, including trailers. */
  headers: http2.IncomingHttpHeaders = {};
  bytes = 0;
  readonly closed: Promise<void>;

  constructor(session: http2.ClientHttp2Session, method: string, headers: http2.OutgoingHttpHeaders = {}) {
    this.stream = session.request({
      ":method": "POST",
      ":path": `/quorumlog.v1.Log/${method}`,
      "content-type": "application/grpc",
      te: "trailers",
      ...headers,
    });
    this.stream.on("response", (output) => Object.assign(this.headers, output));
    this.stream.on("trailers", (output) => Object.assign(this.headers, output));
    this.stream.on("data", (data: Buffer) => {
      this.bytes += data.length;
    });
    this.stream.on("error", () => undefined);
    this.closed = new Promise((resolve) => this.stream.once("close", () => resolve()));
  }

  get answered(): boolean {
    return this.headers[":status"] !== undefined;
  }

  get status(): string | undefined {
    return this.headers["grpc-status"] as string | undefined;
  }

  /** Writes, and waits until flow control has let the bytes through or the call has ended. */
  async write(bytes: Uint8Array): Promise<void> {
    await Promise.race([this.closed, new Promise((resolve) => this.stream.write(bytes, resolve))]);
  }
}

/** Opens a new connection and waits for the server's settings. */
export async function connected(
  port: number,
  { windowBytes, ...secured }: { readonly windowBytes?: number } & tls.ConnectionOptions = {},
): Promise<http2.ClientHttp2Session> {
  const scheme = secured.ca === undefined ? "http" : "https";
  const settings = windowBytes === undefined ? {} : { initialWindowSize: windowBytes };
  const session = http2.connect(`${scheme}://127.0.0.1:${port}`, { settings, ...secured });
  session.on("error", () => undefined);
  await new Promise<void>((resolve, reject) => {
    session.once("remoteSettings", () => resolve());
    session.once("error", reject);
  });
  return session;
}

/**
 * Opens a connection, starts a call and resets it in a single write. Resolves once the server has read it.
 */
export async function takenBack(socket: net.Socket, path: string, header: readonly string[]): Promise<void> {
  const literal = (text: string): Buffer => Buffer.concat([Buffer.from([text.length]), Buffer.from(text)]);
  const headers = [":method", "POST", ":scheme", "http", ":path", path, ":authority", "x", ...header];
  const block: Buffer[] = [];
  for (let at = 0; at < headers.length; at += 2)
    block.push(Buffer.from([0]), literal(headers[at] as string), literal(headers[at + 1] as string));
  const [settings, call, reset, ping] = [4, 1, 3, 6];
  const endOfHeaders = 4;
  const packet = [
    Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"),
    frame({ type: settings, stream: 0 }),
    frame({ type: call, flags: endOfHeaders, stream: 1 }, Buffer.concat(block)),
    frame({ type: reset, stream: 1 }, Buffer.alloc(4)),
    frame({ type: ping, stream: 0 }, Buffer.alloc(8)),
  ];
  socket.on("error", () => undefined);
  socket.once(socket instanceof TLSSocket ? "secureConnect" : "connect", () =>
    socket.write(Buffer.concat(packet)),
  );
  await new Promise<void>((resolve) => {
    let answer = Buffer.alloc(0);
    socket.on("data", (data: Buffer) => {
      answer = Buffer.concat([answer, data]);
      for (let at = 0; at + 9 <= answer.length; at += 9 + answer.readUIntBE(at, 3))
        if (answer[at + 3] === ping) resolve();
    });
    socket.once("close", () => resolve());
  });
  socket.destroy();
}

function frame(
  head: { readonly type: number; readonly flags?: number; readonly stream: number },
  body: Buffer = Buffer.alloc(0),
): Buffer {
  const { type, flags = 0, stream } = head;
  const bytes = Buffer.alloc(9);
  bytes.writeUIntBE(body.length, 0, 3);
  bytes.writeUInt8(type, 3);
  bytes.writeUInt8(flags, 4);
  bytes.writeUInt32BE(stream, 5);
  return Buffer.concat([bytes, body]);
}
