import { ByteReader, concatBytes, getU32, putU16, putU32 } from "../../../../core/base/bytes.ts";
import { utf8 } from "../../../../core/base/utf8.ts";

export type Fields = { readonly [name: string]: string };

/** A request or response of the remoting protocol. The model has its own codec, as a real client does. */
export interface Frame {
  readonly code: number;
  readonly opaque: number;
  readonly flag: number;
  readonly fields: Fields;
  readonly body: Uint8Array;
}

export const responseFlag = 1;
export const oneWayFlag = 2;
export const noBytes: Uint8Array = new Uint8Array(0);
const decoder = new TextDecoder();

export const decodeText = (bytes: Uint8Array): string => decoder.decode(bytes);
export const json = (value: unknown): Uint8Array => utf8(JSON.stringify(value));
export const parse = <T>(bytes: Uint8Array): T => JSON.parse(decodeText(bytes)) as T;

export function u32(value: number): Uint8Array {
  const bytes = new Uint8Array(4);
  putU32(bytes, 0, value);
  return bytes;
}

export function u16(value: number): Uint8Array {
  const bytes = new Uint8Array(2);
  putU16(bytes, 0, value);
  return bytes;
}

/** The implementation that a frame claims to come from. In the simulation it follows from the header's format. */
export const senderOf = (isBinary: boolean): { readonly language: string; readonly version: number } =>
  isBinary ? { language: "GO", version: 317 } : { language: "CPP", version: 63 };
const goLanguageCode = 9;

/** @param isBinary selects RocketMQ's binary header instead of JSON. */
export function writeFrame({ code, opaque, flag, fields, body }: Frame, isBinary: boolean): Uint8Array {
  if (!isBinary) {
    const header = json({ code, opaque, flag, extFields: fields, ...senderOf(false) });
    return concatBytes([u32(header.length), header, body]);
  }
  const pairs = concatBytes(
    Object.entries(fields).flatMap(([name, text]) => {
      const value = utf8(text);
      return [u16(name.length), utf8(name), u32(value.length), value];
    }),
  );
  const header = concatBytes([
    u16(code),
    Uint8Array.of(goLanguageCode),
    u16(senderOf(true).version),
    u32(opaque),
    u32(flag),
    u32(0),
    u32(pairs.length),
    pairs,
  ]);
  return concatBytes([u32(0x100_0000 + header.length), header, body]);
}

/** @returns undefined for a malformed frame. */
export function readFrame(bytes: Uint8Array): Frame | undefined {
  if (bytes.length < 4) return undefined;
  const end = 4 + (getU32(bytes, 0) & 0xff_ffff);
  if (end > bytes.length || (bytes[0] ?? 0) > 1) return undefined;
  const [header, body] = [bytes.subarray(4, end), bytes.slice(end)];
  if (bytes[0] === 0) {
    const { code, opaque, flag, extFields } = parse<Frame & { readonly extFields: Fields }>(header);
    return Number.isInteger(code) ? { code, opaque, flag, fields: extFields, body } : undefined;
  }
  const r = new ByteReader(header);
  const code = r.u16();
  r.skip(3);
  const [opaque, flag] = [r.u32(), r.u32()];
  r.skip(8);
  const fields: { [name: string]: string } = {};
  while (r.remaining > 0) {
    const name = decodeText(r.raw(r.u16()));
    fields[name] = decodeText(r.raw(r.u32()));
  }
  return { code, opaque, flag, fields, body };
}
