import type { Socket } from "node:net";
import { errors, operations, reservedXids } from "#core/metadata/codes";
import { failure } from "./basics.ts";
import { framedSocket, int, sized } from "./framed-socket.ts";

const sessionMs = 10_000;
const openAcl = Buffer.concat([int(1), int(31), sized("world"), sized("anyone")]);
const flag = (isSet: boolean): Uint8Array => Uint8Array.of(Number(isSet));
const operationTimeout = -7;
const connectionLoss = -4;

interface Call {
  resolve(record: Buffer): void;
  reject(error: Error): void;
}

/**
 * A ZooKeeper client that sends every request at once. Like Apache's, it pings after a third of its timeout, and moves
 * to the next server after two thirds of it in silence.
 */
export class ZnodeSession {
  expiries = 0;
  events = 0;
  private readonly ports: readonly number[];
  private readonly calls = new Map<number, Call>();
  private readonly timer = setInterval(() => this.check(), 100);
  private nextServer: number;
  private socket: Socket | undefined;
  private state: "connecting" | "open" | "closed" = "connecting";
  private unsent: Buffer[] = [];
  private xid = 0;
  private heardAt = 0;
  private sentAt = 0;
  private id = Buffer.alloc(8);
  private password = Buffer.alloc(16);
  private zxid = Buffer.alloc(8);

  constructor(ports: readonly number[], firstServer = 0) {
    this.ports = ports;
    this.nextServer = firstServer;
    this.connect();
  }

  get inFlight(): number {
    return this.calls.size;
  }

  create(path: string, data: Uint8Array | string, isSequential = false): Promise<Buffer> {
    return this.request(operations.create, sized(path), sized(data), openAcl, int(isSequential ? 2 : 0));
  }

  set(path: string, data: Uint8Array): Promise<Buffer> {
    return this.request(operations.setData, sized(path), sized(data), int(-1));
  }

  read(type: "exists" | "getData" | "getChildren", path: string, watches = false): Promise<Buffer> {
    return this.request(operations[type], sized(path), flag(watches));
  }

  sync(): Promise<Buffer> {
    return this.request(operations.sync, sized("/"));
  }

  /** Stops reading and pinging. */
  stall(): void {
    clearInterval(this.timer);
    this.socket?.pause();
  }

  close(): void {
    this.state = "closed";
    clearInterval(this.timer);
    this.socket?.destroy();
  }

  private request(type: number, ...parts: readonly Uint8Array[]): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      this.calls.set(++this.xid, { resolve, reject });
      const frame = sized(int(this.xid), int(type), ...parts);
      if (this.state === "open") this.send(frame);
      else this.unsent.push(frame);
    });
  }

  private send(frame: Buffer): void {
    this.sentAt = performance.now();
    this.socket?.write(frame);
  }

  private connect(): void {
    if (this.state === "closed") return;
    this.heardAt = performance.now();
    const port = this.ports[this.nextServer++ % this.ports.length] as number;
    this.socket = framedSocket(
      port,
      (frame) => this.receive(frame),
      () => this.disconnected(),
    );
    this.send(sized(int(0), this.zxid, int(sessionMs), this.id, sized(this.password), flag(false)));
  }

  private disconnected(): void {
    const retry = this.state === "connecting" ? "later" : "unknown";
    for (const { reject } of this.calls.values()) reject(failure("connection-loss", retry));
    this.calls.clear();
    this.unsent = [];
    if (this.state === "closed") return;
    this.state = "connecting";
    setTimeout(() => this.connect(), 100);
  }

  private receive(frame: Buffer): void {
    this.heardAt = performance.now();
    if (this.state === "connecting") return this.attach(frame);
    const [xid, code] = [frame.readInt32BE(0), frame.readInt32BE(12)];
    if (xid === reservedXids.event) this.events += 1;
    const call = this.calls.get(xid);
    if (call === undefined) return;
    this.calls.delete(xid);
    if (frame.readBigInt64BE(4) > 0n) this.zxid = Buffer.from(frame.subarray(4, 12));
    if (code === errors.ok) call.resolve(frame.subarray(16));
    else
      call.reject(
        failure(`error ${code}`, [connectionLoss, operationTimeout].includes(code) ? "unknown" : "later"),
      );
  }

  private attach(response: Buffer): void {
    if (response.readInt32BE(4) <= 0) {
      this.expiries += 1;
      this.id = Buffer.alloc(8);
      return void this.socket?.destroy();
    }
    this.id = Buffer.from(response.subarray(8, 16));
    this.password = Buffer.from(response.subarray(20, 36));
    this.state = "open";
    for (const frame of this.unsent.splice(0)) this.send(frame);
  }

  private check(): void {
    const now = performance.now();
    const isOpen = this.state === "open";
    if (now - this.heardAt > (isOpen ? (2 * sessionMs) / 3 : sessionMs / this.ports.length))
      this.socket?.destroy();
    else if (isOpen && now - this.sentAt > sessionMs / 3)
      this.send(sized(int(reservedXids.ping), int(operations.ping)));
  }
}
