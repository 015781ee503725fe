import { ByteReader, ByteWriter } from "#core/base/bytes";
import { openAcl } from "#core/metadata/acl";
import { operations } from "#core/metadata/codes";
import {
  type ConnectResponse,
  connectRequest,
  connectResponse,
  createRequest,
  pathVersion,
  pathWatch,
  type ReplyHeader,
  replyHeader,
  type Stat,
  setDataRequest,
  stat,
} from "#core/metadata/records";

export interface Reply extends ReplyHeader {
  readonly body: ByteReader;
}

/** The client's end of a connection. */
export interface Line {
  /** All frames received. */
  readonly frames: readonly Uint8Array[];
  readonly isOver: boolean;
  send(frame: Uint8Array): void;
  reset(): void;
}

/** A client that speaks the protocol. The test controls time. */
export class TestClient {
  private readonly line: Line;
  private xid = 0;
  private taken = 0;

  constructor(line: Line) {
    this.line = line;
  }

  /** Whether the connection is closed. */
  get isOver(): boolean {
    return this.line.isOver;
  }

  /** Breaks the connection. */
  reset(): void {
    this.line.reset();
  }

  private write(put: (w: ByteWriter) => void): void {
    const w = new ByteWriter();
    put(w);
    this.line.send(w.finish());
  }

  /** Requests a new session, or resumes the one of an earlier response. */
  greet(
    timeOut: number,
    { sessionId, passwd }: Pick<ConnectResponse, "sessionId" | "passwd"> = fresh,
    lastZxidSeen = 0n,
  ): void {
    this.write((w) =>
      connectRequest.put(w, { protocolVersion: 0, lastZxidSeen, timeOut, sessionId, passwd }),
    );
  }

  /** The response to `greet`. */
  session(): ConnectResponse {
    return connectResponse.get(this.next());
  }

  private next(): ByteReader {
    const frame = this.line.frames[this.taken];
    if (frame === undefined) throw new Error("the server has sent no further frame");
    this.taken += 1;
    return new ByteReader(frame);
  }

  /** The number of frames not yet read. */
  get waiting(): number {
    return this.line.frames.length - this.taken;
  }

  reply(): Reply {
    const body = this.next();
    return { ...replyHeader.get(body), body };
  }

  ask(type: number, put: (w: ByteWriter) => void = () => undefined): void {
    this.xid += 1;
    const { xid } = this;
    this.write((w) => {
      w.u32(xid).u32(type);
      put(w);
    });
  }

  ping(): void {
    this.ask(operations.ping);
  }

  create(path: string, data = "", flags = 0): void {
    this.ask(operations.create, (w) =>
      createRequest.put(w, { path, data: new TextEncoder().encode(data), acl: openAcl, flags }),
    );
  }

  set(path: string, data: string, version = -1): void {
    this.ask(operations.setData, (w) =>
      setDataRequest.put(w, { path, data: new TextEncoder().encode(data), version }),
    );
  }

  delete(path: string): void {
    this.ask(operations.delete, (w) => pathVersion.put(w, { path, version: -1 }));
  }

  exists(path: string, watch = false): void {
    this.ask(operations.exists, (w) => pathWatch.put(w, { path, watch }));
  }

  /** The stat in the response to an `exists`, or undefined if the znode does not exist. */
  stat(): Stat | undefined {
    const { err, body } = this.reply();
    return err === 0 ? stat.get(body) : undefined;
  }
}

const fresh = { sessionId: 0n, passwd: new Uint8Array(16) };
