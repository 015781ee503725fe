/** PostgreSQL's wire protocol. Source: its manual, "Message Formats". */
import type { Startup } from "./protocol.ts";

export interface Message {
  readonly type: string;
  readonly body: Buffer;
}

/** The fields of an error or a notice: `C` is the code, `M` the message, `D` the detail, `W` the context, `F` the source file. */
export type Report = Partial<Record<"S" | "V" | "C" | "M" | "D" | "H" | "W" | "F", string>>;

export const protocolVersion = 0x3_0000;
const headerBytes = 5;
const messageBytesMax = 2 ** 30;
/** Stands for a message whose length is invalid. Its type is invalid too, so the server closes the connection. */
const malformed: Message = { type: "?", body: Buffer.alloc(0) };

export class MessageReader {
  private chunks: Uint8Array[] = [];
  private bytes = 0;
  private neededBytes = headerBytes;

  /** @returns the messages that this chunk completes. */
  push(chunk: Uint8Array): Message[] {
    this.chunks.push(chunk);
    this.bytes += chunk.length;
    if (this.bytes < this.neededBytes) return [];
    let rest = Buffer.concat(this.chunks);
    const messages: Message[] = [];
    for (;;) {
      const size = rest.length < headerBytes ? headerBytes : 1 + rest.readUInt32BE(1);
      if (size < headerBytes || size > messageBytesMax) {
        this.neededBytes = Number.POSITIVE_INFINITY;
        return [...messages, malformed];
      }
      this.neededBytes = size;
      if (rest.length < size) break;
      messages.push({ type: String.fromCharCode(rest.readUInt8(0)), body: rest.subarray(headerBytes, size) });
      rest = rest.subarray(size);
    }
    this.chunks = [rest];
    this.bytes = rest.length;
    return messages;
  }
}

/** Reads the fields of a body. Past its end they are empty, which leaves it to the server to reject the message. */
export class FieldReader {
  rest: Buffer;

  constructor(body: Buffer) {
    this.rest = body;
  }

  take(bytes: number): Buffer {
    const taken = this.rest.subarray(0, bytes);
    this.rest = this.rest.subarray(bytes);
    return taken;
  }

  integer(bytes: 2 | 4): number {
    return this.rest.length < bytes ? 0 : this.take(bytes).readUIntBE(0, bytes);
  }

  text(encoding: "utf8" | "latin1" = "utf8"): string {
    return this.take(this.rest.indexOf(0) + 1)
      .toString(encoding)
      .slice(0, -1);
  }

  list<Item>(read: () => Item): Item[] {
    return Array.from({ length: this.integer(2) }, read);
  }

  /** The columns of a row, or the parameters of a statement. */
  values(): (Buffer | null)[] {
    return this.list(() => {
      const length = this.integer(4);
      return length === 0xffff_ffff ? null : this.take(length);
    });
  }
}

export function integer(bytes: 2 | 4, value: number): Buffer {
  const encoded = Buffer.alloc(bytes);
  encoded.writeUIntBE(value >>> 0, 0, bytes);
  return encoded;
}

/** Strings are terminated with a zero byte. */
export function message(type: string, ...fields: readonly (string | Uint8Array)[]): Message {
  const parts = fields.map((field) => (typeof field === "string" ? Buffer.from(`${field}\0`) : field));
  return { type, body: Buffer.concat(parts) };
}

/** The result has its own memory, so sending it to another thread copies nothing else. */
export function encode(messages: readonly Message[]): Buffer {
  const bytes = Buffer.alloc(messages.reduce((sum, { body }) => sum + headerBytes + body.length, 0));
  let offset = 0;
  for (const { type, body } of messages) {
    offset = bytes.writeUInt32BE(4 + body.length, bytes.writeUInt8(type.charCodeAt(0), offset));
    offset += body.copy(bytes, offset);
  }
  return bytes;
}

export function encodeStartup({ version, parameters }: Startup): Buffer {
  // It is the only message without a type.
  return encode([message(" ", integer(4, version), ...Object.entries(parameters).flat(), "")]).subarray(1);
}

/** Parse, Bind, Describe and Execute. @param name of both the statement and its portal. */
export function extendedQuery(
  name: string,
  sql: string | Buffer,
  parameters: readonly (string | null)[] = [],
): Message[] {
  const none = integer(2, 0);
  const values = parameters.flatMap((value) =>
    value === null ? [integer(4, -1)] : [integer(4, Buffer.byteLength(value)), Buffer.from(value)],
  );
  return [
    message("P", name, sql, none),
    message("B", name, name, none, integer(2, parameters.length), Buffer.concat(values), none),
    message("D", `P${name}`),
    message("E", name, integer(4, 0)),
  ];
}

export interface Column {
  readonly name: string;
  readonly typeId: number;
}

export function decodeColumns(body: Buffer): Column[] {
  const reader = new FieldReader(body);
  return reader.list(() => ({ name: reader.text(), typeId: reader.take(18).readUInt32BE(6) }));
}

export function decodeReport(body: Buffer): Report {
  const fields = body
    .toString()
    .split("\0")
    .filter((field) => field !== "");
  return Object.fromEntries(fields.map((field) => [field[0], field.slice(1)]));
}

export function errorResponse(severity: "ERROR" | "FATAL", report: Report): Message {
  const fields = Object.entries({ S: severity, V: severity, ...report });
  return message("E", ...fields.map(([key, value]) => key + value), "");
}
