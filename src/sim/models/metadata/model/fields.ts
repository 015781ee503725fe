import { ByteReader, ByteWriter, sameBytes } from "../../../../core/base/bytes.ts";
import { utf8 } from "../../../../core/base/utf8.ts";
import { errors } from "../../../../core/metadata/codes.ts";
import { codeNames } from "../../../engine/code-names.ts";

/** A labelled value of a frame. The model has its own encoding, so that it also checks the server's. */
export type Field =
  | readonly [label: string, kind: "int" | "byte", value: number]
  | readonly [label: string, kind: "long", value: number | bigint]
  | readonly [label: string, kind: "text", value: string | null]
  | readonly [label: string, kind: "bytes", value: Uint8Array | null]
  /** Strings in any order. */
  | readonly [label: string, kind: "names", value: readonly string[]];

const decoder = new TextDecoder();

export function encode(fields: readonly Field[]): Uint8Array {
  const w = new ByteWriter(256);
  for (const [, kind, value] of fields) {
    if (value === null) w.u32(-1);
    else if (kind === "int") w.u32(value);
    else if (kind === "byte") w.u8(value);
    else if (kind === "long")
      w.u32(Number(BigInt.asUintN(32, BigInt(value) >> 32n))).u32(Number(BigInt.asUintN(32, BigInt(value))));
    else if (kind === "text") w.bytes(utf8(value));
    else if (kind === "bytes") w.bytes(value);
    else if (kind === "names") {
      w.u32(value.length);
      for (const name of value) w.bytes(utf8(name));
    }
  }
  return w.finish();
}

export function textBytes(text: string): number {
  return /^[\0-~]*$/.test(text) ? text.length : utf8(text).length;
}

export function sizeOf(fields: readonly Field[]): number {
  let bytes = 0;
  for (const [, kind, value] of fields) {
    bytes += kind === "byte" ? 1 : kind === "long" ? 8 : 4;
    if (kind === "text") bytes += textBytes(value ?? "");
    else if (kind === "bytes") bytes += value?.length ?? 0;
    else if (kind === "names") for (const name of value) bytes += 4 + textBytes(name);
  }
  return bytes;
}

export const readInt = (r: ByteReader): number => r.u32() | 0;
export const readLong = (r: ByteReader): bigint => (BigInt(readInt(r)) << 32n) | BigInt(r.u32());

export function readBytes(r: ByteReader): Uint8Array | null {
  const length = readInt(r);
  return length < 0 ? null : r.raw(length);
}

function readText(r: ByteReader): string | null {
  const bytes = readBytes(r);
  return bytes && decoder.decode(bytes);
}

export function sameData(one: Uint8Array | null, other: Uint8Array | null): boolean {
  return one === null || other === null ? one === other : sameBytes(one, other);
}

export function showData(data: Uint8Array | null): string {
  return data === null ? "null" : `${data.length} bytes (${data.subarray(0, 8).join(" ")})`;
}

/** @returns the first difference between the frame and the fields; undefined if there is none. */
export function difference(frame: Uint8Array, fields: readonly Field[]): string | undefined {
  const r = new ByteReader(frame);
  for (const field of fields) {
    try {
      const found = differenceIn(r, field);
      if (found !== undefined) return `${field[0]} is ${found}`;
    } catch {
      return `the frame ends within ${field[0]}`;
    }
  }
  return r.remaining === 0 ? undefined : `the frame has ${r.remaining} extra bytes`;
}

export const errorName: (code: number) => string = codeNames(errors);

function differenceIn(r: ByteReader, [name, kind, value]: Field): string | undefined {
  const unless = (actual: unknown, expected: unknown): string | undefined =>
    actual === expected ? undefined : `${actual}, expected ${expected}`;
  switch (kind) {
    case "int":
      return name.includes("error")
        ? unless(errorName(readInt(r)), errorName(value))
        : unless(readInt(r), value);
    case "byte":
      return unless(r.u8(), value);
    case "long":
      return unless(readLong(r), BigInt(value));
    case "text":
      return unless(readText(r), value);
    case "bytes": {
      const data = readBytes(r);
      return sameData(data, value) ? undefined : `${showData(data)}, expected ${showData(value)}`;
    }
    default: {
      const names: (string | null)[] = [];
      for (let left = readInt(r); left > 0; left--) names.push(readText(r));
      return unless(`[${names.sort()}]`, `[${[...value].sort()}]`);
    }
  }
}
