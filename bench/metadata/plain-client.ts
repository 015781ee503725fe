import * as net from "node:net";
import { ByteReader, ByteWriter } from "#core/base/bytes";
import { reservedXids } from "#core/metadata/codes";
import {
  type ConnectResponse,
  connectRequest,
  connectResponse,
  type ReplyHeader,
  replyHeader,
  type WatcherEvent,
  watcherEvent,
} from "#core/metadata/records";

export interface Reply extends ReplyHeader {
  /** What follows the header. */
  readonly body: ByteReader;
}

/** Receives the reply, or undefined if the connection closed first. */
export type ReplyCallback = (reply: Reply | undefined) => void;

export interface PlainClientOptions {
  readonly port: number;
  readonly timeOut: number;
  /** The session to resume. By default a new session is opened. */
  readonly session?: Pick<ConnectResponse, "sessionId" | "passwd"> | undefined;
  readonly lastZxidSeen?: bigint;
  /** Destroys the connection. */
  readonly signal?: AbortSignal;
  readonly onEvent?: (event: WatcherEvent) => void;
}

const newSession = { sessionId: 0n, passwd: new Uint8Array(16) };

/** A minimal ZooKeeper protocol client. It sends requests as given and delivers the replies in order. */
export class PlainClient {
  /** Resolves when either side has closed the connection. */
  readonly ended: Promise<void>;
  private readonly socket: net.Socket;
  private readonly options: PlainClientOptions;
  private readonly waiting: ReplyCallback[] = [];
  private readonly w = new ByteWriter();
  private onHandshake: ((frame: ByteReader | undefined) => void) | undefined;
  private rest: Buffer = Buffer.alloc(0);
  private xid = 0;
  private corked = false;

  private constructor(options: PlainClientOptions) {
    this.options = options;
    this.socket = net.connect({ port: options.port, host: "127.0.0.1", noDelay: true });
    options.signal?.addEventListener("abort", () => this.socket.destroy());
    this.socket.on("data", (bytes: Buffer) => this.receive(bytes));
    this.socket.on("error", () => undefined);
    this.ended = new Promise((resolve) => {
      this.socket.once("close", () => {
        this.onHandshake?.(undefined);
        for (const onReply of this.waiting.splice(0)) onReply(undefined);
        resolve();
      });
    });
  }

  /** @returns the client and its session. The session id is 0 if the session no longer exists. */
  static async connect(options: PlainClientOptions): Promise<{
    readonly client: PlainClient;
    readonly session: ConnectResponse;
  }> {
    const client = new PlainClient(options);
    const answer = new Promise<ByteReader | undefined>((resolve) => {
      client.onHandshake = resolve;
    });
    const { timeOut, session = newSession, lastZxidSeen = 0n } = options;
    const { sessionId, passwd } = session;
    connectRequest.put(client.w, { protocolVersion: 0, lastZxidSeen, timeOut, sessionId, passwd });
    client.send();
    const frame = await answer;
    if (frame === undefined)
      throw new Error(`port ${options.port}: the connection closed before a session was established`);
    return { client, session: connectResponse.get(frame) };
  }

  request(type: number, put: (w: ByteWriter) => void, onReply: ReplyCallback): void {
    if (this.socket.destroyed) return onReply(undefined);
    this.xid += 1;
    this.w.u32(this.xid).u32(type);
    put(this.w);
    this.waiting.push(onReply);
    this.send();
  }

  /** Like `request`, but rejects if the connection closes first. */
  call(type: number, put: (w: ByteWriter) => void): Promise<Reply> {
    return new Promise((resolve, reject) =>
      this.request(type, put, (reply) =>
        reply ? resolve(reply) : reject(new Error("the connection closed")),
      ),
    );
  }

  /** Coalesces the frames of one event loop turn into one write. */
  private send(): void {
    if (!this.corked) {
      this.corked = true;
      this.socket.cork();
      process.nextTick(() => {
        this.corked = false;
        this.socket.uncork();
      });
    }
    const frame = this.w.finish();
    this.socket.write(new ByteWriter(frame.length + 4).bytes(frame).finish());
  }

  private receive(bytes: Buffer): void {
    const all = this.rest.length === 0 ? bytes : Buffer.concat([this.rest, bytes]);
    let at = 0;
    while (all.length - at >= 4) {
      const end = at + 4 + all.readInt32BE(at);
      if (end > all.length) break;
      this.frame(new ByteReader(all.subarray(at + 4, end)));
      at = end;
    }
    this.rest = all.subarray(at);
  }

  private frame(body: ByteReader): void {
    const { onHandshake } = this;
    if (onHandshake !== undefined) {
      this.onHandshake = undefined;
      onHandshake(body);
      return;
    }
    const header = replyHeader.get(body);
    if (header.xid === reservedXids.event) this.options.onEvent?.(watcherEvent.get(body));
    else this.waiting.shift()?.({ ...header, body });
  }

  /** Whether the client reads from its socket. */
  set reads(reads: boolean) {
    if (reads) this.socket.resume();
    else this.socket.pause();
  }

  /** Closes the connection without closing the session, and waits until the server has closed its side. */
  async disconnect(): Promise<void> {
    this.socket.end();
    await this.ended;
  }
}
