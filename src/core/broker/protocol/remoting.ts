import { ByteReader, getU32, putU32 } from "../../base/bytes.ts";
import { LogError } from "../../base/errors.ts";
import { mebibyte } from "../../base/units.ts";
import type { WireProtocol } from "../../io/wire.ts";
import { borrowedUtf8, transientBytes, transientCopy } from "./buffers.ts";

/** RocketMQ's remoting protocol: a frame is the length of its header, the header, and a body. */
export const remotingProtocol: WireProtocol = {
  name: "rocketmq-remoting",
  frameBytesMax: 16 * mebibyte,
  firstFrameBytesMax: 16 * mebibyte,
  answerBytesMax: 16 * mebibyte,
};

export type Fields = { readonly [name: string]: string };

/** A request or a response. */
export interface RemotingCommand {
  /** The request code, or the response code. */
  readonly code: number;
  /** The request id, which the response echoes. */
  readonly opaque: number;
  readonly isResponse: boolean;
  /** A one-way request gets no response. */
  readonly isOneWay: boolean;
  readonly remark?: string | undefined;
  readonly fields: Fields;
  readonly body: Uint8Array;
  /** The sender's implementation and its version number. They are decoded only; we always send our own. */
  readonly language?: string | undefined;
  readonly version?: number | undefined;
}

/** The header's serialization, given by the frame's first byte. Responses are always JSON, as in RocketMQ. */
const jsonForm = 0;
const binaryForm = 1;
const flags = { answer: 1, oneWay: 2 };
/** The version number of RocketMQ 5.3.3. */
export const protocolVersion = 479;
/** RocketMQ's `LanguageCode`, by number. Its tools cannot parse any other name. */
const languages = "JAVA CPP DOTNET PYTHON DELPHI ERLANG RUBY OTHER HTTP GO PHP OMS RUST".split(" ");
/** The constant parts of a header are text, because JSON.stringify takes longer for them than for the rest. */
const headerEnd = `"serializeTypeCurrentRPC":"JSON","version":${protocolVersion}}`;
const headerBytesMax = 1 * mebibyte;
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
export const noBody: Uint8Array = new Uint8Array(0);

export function encodeCommand({
  code,
  opaque,
  isResponse,
  isOneWay,
  remark,
  fields,
  body,
}: RemotingCommand): Uint8Array {
  const flag = (isResponse ? flags.answer : 0) | (isOneWay ? flags.oneWay : 0);
  const remarkMember = remark === undefined ? "" : `"remark":${JSON.stringify(remark)},`;
  const header = borrowedUtf8(
    `{"code":${code},"extFields":${JSON.stringify(fields)},"flag":${flag},"language":"JAVA","opaque":${opaque},${remarkMember}${headerEnd}`,
  );
  const frame = transientBytes(4 + header.length + body.length);
  putU32(frame, 0, header.length);
  frame.set(header, 4);
  frame.set(body, 4 + header.length);
  return frame;
}

/** @throws LogError malformed-frame */
export function decodeCommand(frame: Uint8Array): RemotingCommand {
  const malformed = (): LogError => new LogError("malformed-frame", "not a command of the remoting protocol");
  if (frame.length < 4) throw malformed();
  const form = frame[0];
  const length = getU32(frame, 0) & 0xff_ffff;
  if (length > frame.length - 4 || length > headerBytesMax) throw malformed();
  const header = frame.subarray(4, 4 + length);
  const view = new Uint8Array(frame.buffer, frame.byteOffset + 4 + length, frame.length - 4 - length);
  // A small body must not keep a large buffer alive.
  const body = 2 * view.length < frame.buffer.byteLength ? transientCopy(view) : view;
  try {
    if (form === jsonForm) return withJsonHeader(header, body);
    if (form === binaryForm) return withBinaryHeader(header, body);
  } catch (cause) {
    throw new LogError("malformed-frame", "invalid remoting protocol header", { cause });
  }
  throw malformed();
}

/** Clients write some fields as numbers, booleans or null. */
function fieldsOf(extFields: unknown): Fields {
  const given = (typeof extFields === "object" && !Array.isArray(extFields) ? extFields : undefined) ?? {};
  if (Object.values(given).every((value) => typeof value === "string")) return given as Fields;
  const entries = Object.entries(given).filter(([, value]) => value !== null);
  const fieldText = (value: unknown): string => (typeof value === "string" ? value : JSON.stringify(value));
  return Object.fromEntries(entries.map(([name, value]) => [name, fieldText(value)]));
}

function withJsonHeader(bytes: Uint8Array, body: Uint8Array): RemotingCommand {
  const header = JSON.parse(decoder.decode(bytes)) as {
    readonly [name in "code" | "opaque" | "flag" | "language" | "version"]?: unknown;
  } & { readonly extFields?: unknown; readonly remark?: unknown };
  const { code, opaque, flag, extFields, remark, language, version } = header;
  if (!Number.isInteger(code) || !Number.isInteger(opaque))
    throw new TypeError("code and opaque must be integers");
  const bits = typeof flag === "object" ? 0 : Number(flag ?? 0);
  return {
    code: code as number,
    opaque: opaque as number,
    isResponse: (bits & flags.answer) !== 0,
    isOneWay: (bits & flags.oneWay) !== 0,
    remark: typeof remark === "string" ? remark : undefined,
    fields: fieldsOf(extFields),
    body,
    language: languages[languages.indexOf(language as string)] ?? "OTHER",
    version: typeof version === "number" ? version | 0 : 0,
  };
}

function withBinaryHeader(bytes: Uint8Array, body: Uint8Array): RemotingCommand {
  const r = new ByteReader(bytes);
  const text = (length: number): string => decoder.decode(r.raw(length));
  const code = r.u16();
  const language = languages[r.u8()] ?? "OTHER";
  const version = r.u16();
  const opaque = r.u32() | 0;
  const flag = r.u32();
  const remark = text(r.u32());
  const end = r.u32() + r.position;
  const fields: { [name: string]: string } = {};
  while (r.position < end) {
    const name = text(r.u16());
    fields[name] = text(r.u32());
  }
  return {
    code,
    opaque,
    isResponse: (flag & flags.answer) !== 0,
    isOneWay: (flag & flags.oneWay) !== 0,
    remark: remark === "" ? undefined : remark,
    fields,
    body,
    language,
    version,
  };
}
