/** Reads HTTP/1 messages from the wire, and writes requests back to it. Source: RFC 9112. */

export type Headers = readonly (readonly [name: string, value: string])[];

export interface HttpRequest {
  /** The simulated host, whatever name the client used for it. */
  readonly host: string;
  readonly port: number;
  readonly isTls: boolean;
  readonly method: string;
  readonly path: string;
  readonly headers: Headers;
  readonly body: Buffer;
}

/** A replayed request has a length, asks for no interim response, and gets a response that a report can show. */
const notReplayed = /^(content-length|transfer-encoding|expect|accept-encoding)$/i;

export function header(headers: Headers, name: string): string | undefined {
  return headers.find(([given]) => given.toLowerCase() === name)?.[1];
}

export function encodeRequest({ method, path, headers, body }: HttpRequest): Buffer {
  const lines = headers.filter(([name]) => !notReplayed.test(name)).map((pair) => pair.join(": "));
  if (body.length > 0 || header(headers, "content-length") !== undefined)
    lines.push(`content-length: ${body.length}`);
  const head = [`${method} ${path} HTTP/1.1`, ...lines, "", ""].join("\r\n");
  return Buffer.concat([Buffer.from(head, "latin1"), body]);
}

/** Reads one message. It skips interim responses, and ignores whatever follows the message. */
export class MessageReader {
  /** Empty until the whole head has arrived. */
  startLine = "";
  headers: Headers = [];
  isComplete = false;
  /** Of the request, if this is a response. */
  private readonly method: string | undefined;
  private readonly parts: Buffer[] = [];
  private pending = Buffer.alloc(0);
  /** The bytes that remain of the body or the current chunk. */
  private remaining = 0;
  private isChunked = false;

  constructor(method?: string) {
    this.method = method;
  }

  get status(): number | undefined {
    return Number(/^HTTP\/\S+ (\d{3})/.exec(this.startLine)?.[1]) || undefined;
  }

  /** Whether this response goes on for as long as its connection lasts. */
  get isEndless(): boolean {
    return this.status === 101 || /^text\/event-stream/.test(header(this.headers, "content-type") ?? "");
  }

  get body(): Buffer {
    return Buffer.concat(this.parts);
  }

  push(bytes: Uint8Array): void {
    if (this.isComplete) return;
    this.pending = Buffer.concat([this.pending, bytes]);
    while (!this.isComplete && this.advance());
  }

  /** @returns false if more bytes are needed. */
  private advance(): boolean {
    if (this.startLine === "") return this.readHead();
    if (this.remaining > 0) {
      const part = this.take(Math.min(this.remaining, this.pending.length));
      this.parts.push(part);
      this.remaining -= part.length;
      this.isComplete = this.remaining === 0 && !this.isChunked;
      return this.remaining === 0;
    }
    // The line with a chunk's size may follow the line break that ends the previous chunk.
    const end = this.pending.indexOf("\r\n", 1);
    if (end < 0) return false;
    this.remaining = Number.parseInt(this.take(end + 2).toString("latin1"), 16) || 0;
    this.isComplete = this.remaining === 0;
    return true;
  }

  private readHead(): boolean {
    const end = this.pending.indexOf("\r\n\r\n");
    if (end < 0) return false;
    const [startLine = "", ...lines] = this.take(end + 4)
      .toString("latin1", 0, end)
      .split("\r\n");
    if (/^HTTP\/\S+ 10[^1]/.test(startLine)) return true;
    this.startLine = startLine;
    this.headers = lines.map((line) => [line.replace(/:.*/, ""), line.replace(/^[^:]*:\s*/, "")]);
    this.isChunked = /chunked/i.test(header(this.headers, "transfer-encoding") ?? "");
    const unannounced = this.method === undefined ? 0 : Number.POSITIVE_INFINITY;
    this.remaining = this.isChunked ? 0 : Number(header(this.headers, "content-length") ?? unannounced);
    const hasNoBody = this.method === "HEAD" || this.status === 204 || this.status === 304 || this.isEndless;
    this.isComplete = hasNoBody || !(this.isChunked || this.remaining > 0);
    return true;
  }

  private take(length: number): Buffer {
    const taken = this.pending.subarray(0, length);
    this.pending = this.pending.subarray(length);
    return taken;
  }
}
