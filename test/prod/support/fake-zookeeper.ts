import type { Socket } from "node:net";
import * as net from "node:net";
import { ByteReader, ByteWriter } from "#core/base/bytes";
import {
  type ConnectRequest,
  connectRequest,
  connectResponse,
  replyHeader,
  requestHeader,
  stat,
} from "#core/metadata/records";

const noStat = {
  czxid: 1n,
  mzxid: 1n,
  ctime: 0n,
  mtime: 0n,
  version: 0,
  cversion: 0,
  aversion: 0,
  ephemeralOwner: 0n,
  dataLength: 0,
  numChildren: 0,
  pzxid: 1n,
};

/** A server that answers every request with a znode's stat, or misbehaves as a test directs. */
export class FakeZookeeper {
  /** The clients' connect requests, in order. */
  readonly greeted: ConnectRequest[] = [];
  /** @returns the timeout to grant, 0 for an expired session, or undefined to send no response. */
  onConnect: (request: ConnectRequest, socket: Socket) => number | undefined = ({ timeOut }) => timeOut;
  /** @returns the error code, or undefined if the test sends the response itself. */
  onRequest: (xid: number, socket: Socket, frame: Uint8Array) => number | undefined = () => 0;
  readonly sockets = new Set<Socket>();
  /** @returns the response to `srvr`, or undefined to send none. */
  onProbe: () => string | undefined = () => "Mode: follower\n";
  port = 0;
  private readonly server = net.createServer((socket) => this.accept(socket));

  async listen(): Promise<this> {
    await new Promise<void>((resolve) => this.server.listen(this.port, "127.0.0.1", resolve));
    this.port = (this.server.address() as net.AddressInfo).port;
    return this;
  }

  get host(): string {
    return `127.0.0.1:${this.port}`;
  }

  close(): void {
    this.server.close();
    for (const socket of this.sockets) socket.destroy();
  }

  private accept(socket: Socket): void {
    this.sockets.add(socket);
    socket.on("close", () => this.sockets.delete(socket));
    socket.on("error", () => undefined);
    let rest: Buffer = Buffer.alloc(0);
    let introduced = false;
    socket.on("data", (bytes) => {
      rest = Buffer.concat([rest, bytes]);
      const status = !introduced && rest.toString() === "srvr" ? this.onProbe() : undefined;
      if (status !== undefined) socket.end(status);
      while (rest.length >= 4 && rest.length >= 4 + rest.readInt32BE()) {
        const frame = new Uint8Array(rest.subarray(4, 4 + rest.readInt32BE()));
        rest = rest.subarray(4 + frame.length);
        if (introduced) this.answer(frame, socket);
        else this.introduce(frame, socket);
        introduced = true;
      }
    });
  }

  private introduce(frame: Uint8Array, socket: Socket): void {
    const request = connectRequest.get(new ByteReader(frame));
    this.greeted.push(request);
    const timeOut = this.onConnect(request, socket);
    if (timeOut === undefined) return;
    const w = new ByteWriter();
    const sessionId = request.sessionId === 0n ? 0x1234n : request.sessionId;
    connectResponse.put(w, { protocolVersion: 0, timeOut, sessionId, passwd: new Uint8Array(16) });
    write(socket, w.finish());
    if (timeOut === 0) socket.end();
  }

  private answer(frame: Uint8Array, socket: Socket): void {
    const { xid } = requestHeader.get(new ByteReader(frame));
    const err = this.onRequest(xid, socket, frame);
    if (err !== undefined) write(socket, answerOf(xid, err));
  }
}

export function answerOf(xid: number, err: number): Uint8Array {
  const w = new ByteWriter();
  replyHeader.put(w, { xid, zxid: 1n, err });
  if (err === 0) stat.put(w, noStat);
  return w.finish();
}

export function framed(body: Uint8Array): Buffer {
  const length = Buffer.alloc(4);
  length.writeInt32BE(body.length);
  return Buffer.concat([length, body]);
}

function write(socket: Socket, body: Uint8Array): void {
  socket.write(framed(body));
}
