import { once } from "node:events";
import * as net from "node:net";
import { ByteWriter } from "#core/base/bytes";
import { requests } from "#core/broker/protocol/codes";
import { remotingProtocol } from "#core/broker/protocol/remoting";
import { WireReader } from "#core/wire/wire-reader";
import { splitAddress } from "#prod/platform/process/address";

/** Request ids have ten digits, so that they can be written into a prepared frame. */
const firstId = 1_000_000_000;
const idDigits = 10;
const idMark = "@".repeat(idDigits);
export const queueCount = 8;

export interface Response {
  readonly header: string;
  readonly body: Buffer;
}

/** A frame whose marks are replaced with the request id. */
export interface Prepared {
  readonly frame: Buffer;
  readonly marks: readonly number[];
}

export function prepare(code: number, extFields: object, body: Uint8Array = Buffer.alloc(0)): Prepared {
  const json = JSON.stringify({ code, extFields, flag: 0, language: "JAVA", opaque: 0, version: 479 });
  const header = Buffer.from(json.replace('"opaque":0', `"opaque":${idMark}`));
  const frame = Buffer.concat([Buffer.alloc(8), header, body]);
  frame.writeUInt32BE(frame.length - 4, 0);
  frame.writeUInt32BE(header.length, 4);
  const marks: number[] = [];
  for (let at = frame.indexOf(idMark); at !== -1; at = frame.indexOf(idMark, at + idDigits)) marks.push(at);
  return { frame, marks };
}

/** Each message gets a unique id, a key and a tag. @param part its position in a batch. */
function propertiesOf(part: number, key = `order-${idMark}-${part}`): string {
  const id = `7F000001000123456789${String(part).padStart(2, "0")}${idMark}`;
  return `KEYS\u0001${key}\u0002UNIQ_KEY\u0001${id}\u0002WAIT\u0001true\u0002TAGS\u0001created\u0002`;
}

/** The fields that Apache's Java producer sends. */
function sendFields(topic: string, queue: number, i: string): object {
  const origin = { a: "bench", b: topic, c: "TBW102", d: "4", e: `${queue}`, f: "0", g: `${Date.now()}` };
  return { ...origin, h: "0", i, j: "0", k: "false", m: "false", n: "RaftNode00" };
}

export const prepareSend = (topic: string, queue: number, body: Uint8Array, key?: string): Prepared =>
  prepare(requests.sendMessageV2, sendFields(topic, queue, propertiesOf(0, key)), body);

export function prepareBatch(topic: string, queue: number, body: Uint8Array, count: number): Prepared {
  const batch = new ByteWriter();
  for (let part = 0; part < count; part++) {
    const properties = Buffer.from(propertiesOf(part));
    // The broker ignores a part's size, magic number and checksum. Its flag is 0.
    batch.raw(new Uint8Array(16)).bytes(body).u16(properties.length).raw(properties);
  }
  return prepare(requests.sendBatch, sendFields(topic, queue, ""), batch.finish());
}

/**
 * A remoting client that costs a few microseconds per request, so that the broker is the limit. The frames of
 * one turn share a write.
 */
export class LightClient {
  private readonly socket: net.Socket;
  private readonly pending = new Map<
    number,
    { resolve(response: Response): void; reject(error: Error): void }
  >();
  private unsent: Prepared[] = [];
  private nextId = firstId;
  private readonly reader = new WireReader(remotingProtocol, false);

  private constructor(socket: net.Socket) {
    this.socket = socket;
    socket.on("data", (bytes: Buffer) => this.receive(bytes));
    socket.on("error", () => undefined);
    socket.on("close", () => {
      for (const { reject } of this.pending.values()) reject(new Error("the broker closed the connection"));
    });
  }

  static async connect(address: string): Promise<LightClient> {
    const socket = net.connect({ ...splitAddress(address), noDelay: true });
    await once(socket, "connect");
    return new LightClient(socket);
  }

  /** @throws Error unless the response's code is 0. */
  call(request: Prepared): Promise<Response> {
    if (this.socket.destroyed) return Promise.reject(new Error("the connection is closed"));
    if (this.unsent.push(request) === 1) setImmediate(() => this.flush());
    return new Promise((resolve, reject) => this.pending.set(this.nextId++, { resolve, reject }));
  }

  private flush(): void {
    const { unsent } = this;
    this.unsent = [];
    const bytes = Buffer.allocUnsafe(unsent.reduce((sum, { frame }) => sum + frame.length, 0));
    let [start, id] = [0, this.nextId - unsent.length];
    for (const { frame, marks } of unsent) {
      bytes.set(frame, start);
      for (const mark of marks)
        for (let at = idDigits - 1, rest = id; at >= 0; at--, rest = Math.floor(rest / 10))
          bytes[start + mark + at] = 48 + (rest % 10);
      start += frame.length;
      id += 1;
    }
    this.socket.write(bytes);
  }

  private receive(chunk: Buffer): void {
    this.reader.feed(chunk);
    for (let frame = this.reader.next(); frame !== undefined; frame = this.reader.next()) {
      const bytes = Buffer.from(frame.buffer, frame.byteOffset, frame.length);
      const bodyStart = 4 + bytes.readUIntBE(1, 3);
      const header = bytes.toString("latin1", 4, bodyStart);
      const idAt = header.indexOf('"opaque":') + '"opaque":'.length;
      const id = Number(header.slice(idAt, idAt + idDigits));
      const call = this.pending.get(id);
      this.pending.delete(id);
      if (header.startsWith('{"code":0,')) call?.resolve({ header, body: bytes.subarray(bodyStart) });
      else call?.reject(new Error(`the broker refused a request: ${header}`));
    }
    if (this.reader.fault !== undefined) this.close();
  }

  close(): void {
    this.socket.destroy();
  }
}
