import { LogError } from "../../base/errors.ts";
import {
  bytesOfBigint,
  bytesOfDelimited,
  bytesOfInteger,
  bytesOfTag,
  lengthDelimited,
  type ProtoReader,
  type ProtoWriter,
  varint,
} from "./protobuf-bytes.ts";

/**
 * Builds protobuf messages from a description of their fields. Encoding, decoding and the text format share
 * the description, so each message is defined once. Unknown fields are skipped, as protobuf requires.
 */
export interface ProtoType<T> {
  readonly kind: "integer" | "bigint" | "enum" | "text" | "bytes" | "message";
  readonly wireType: typeof varint | typeof lengthDelimited;
  /** Bytes of the value without its tag. */
  size(value: T): number;
  put(to: ProtoWriter, value: T): void;
  /**
   * @returns undefined for an unknown enum value. The field is then treated as absent.
   * @throws LogError malformed-frame
   */
  get(from: ProtoReader): T | undefined;
}

/** An int32 or int64 within ±(2^53 - 1). Used for all counts and offsets. */
export const integer: ProtoType<number> = {
  kind: "integer",
  wireType: varint,
  size: bytesOfInteger,
  put: (to, value) => to.integer(value),
  get: (from) => from.integer(),
};

/** A full signed 64-bit integer, for values that a peer chooses. */
export const int64: ProtoType<bigint> = bigintOf(true);
/** All 64 bits, unsigned. */
export const uint64: ProtoType<bigint> = bigintOf(false);

function bigintOf(signed: boolean): ProtoType<bigint> {
  return {
    kind: "bigint",
    wireType: varint,
    size: bytesOfBigint,
    put: (to, value) => to.bigint(value),
    get: (from) => from.bigint(signed),
  };
}

export interface EnumType<Name extends string> extends ProtoType<Name> {
  readonly numbers: { readonly [name in Name]: number };
}

export function enumeration<Name extends string>(
  numbers: { readonly [name in Name]: number },
): EnumType<Name> {
  const names = new Map<number, Name>();
  for (const name of Object.keys(numbers) as Name[]) names.set(numbers[name], name);
  return {
    kind: "enum",
    wireType: varint,
    numbers,
    size: (value) => integer.size(numbers[value]),
    put: (to, value) => integer.put(to, numbers[value]),
    get: (from) => names.get(from.integer()),
  };
}

/** A decoded value is a view into the message. Copy it before keeping it. */
export const bytes: ProtoType<Uint8Array> = {
  kind: "bytes",
  wireType: lengthDelimited,
  size: (value) => bytesOfDelimited(value.length),
  put: (to, value) => to.delimited(value),
  get: (from) => from.slice(),
};

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

export const text: ProtoType<string> = {
  kind: "text",
  wireType: lengthDelimited,
  size: (value) => bytes.size(encoder.encode(value)),
  put: (to, value) => bytes.put(to, encoder.encode(value)),
  get: (from) => decoder.decode(from.slice()),
};

export interface ProtoField<T> {
  readonly number: number;
  readonly presence: "required" | "optional" | "repeated";
  readonly type: ProtoType<T>;
}

export function required<T>(number: number, type: ProtoType<T>): ProtoField<T> {
  return { number, presence: "required", type };
}

export function optional<T>(number: number, type: ProtoType<T>): ProtoField<T> {
  return { number, presence: "optional", type };
}

export function repeated<T>(number: number, type: ProtoType<T>): ProtoField<readonly T[]> {
  return { number, presence: "repeated", type } as unknown as ProtoField<readonly T[]>;
}

/** A field of any type, with its name. */
export interface NamedField extends ProtoField<unknown> {
  readonly name: string;
  readonly tag: number;
}

type Values = Record<string, unknown>;

export interface MessageType<T> extends ProtoType<T> {
  readonly kind: "message";
  /** Sorted by field number, which is the order in which they are written. */
  readonly fields: readonly NamedField[];
  /** Size of the fields, without the length prefix of a nested message. */
  sizeOfFields(value: T): number;
  putFields(to: ProtoWriter, value: T): void;
  /**
   * Reads all remaining fields into `value`. @throws LogError malformed-frame, also if a required field is
   * missing.
   */
  getFields(from: ProtoReader, value: Partial<T>): T;
}

/** @param described the fields, under BookKeeper's names, because the text format writes them. */
export function message<T extends object>(
  described: { readonly [K in keyof T]-?: ProtoField<NonNullable<T[K]>> },
): MessageType<T> {
  const fields = (Object.entries(described) as [string, ProtoField<unknown>][])
    .map(([name, field]) => ({ ...field, name, tag: field.number * 8 + field.type.wireType }))
    .sort((a, b) => a.number - b.number);
  const type: MessageType<T> = {
    kind: "message",
    wireType: lengthDelimited,
    fields,
    sizeOfFields: (value) => sizeOf(fields, value as Values),
    putFields: (to, value) => putAll(fields, to, value as Values),
    getFields: (from, value) => getAll(fields, from, value as Values) as T,
    size: (value) => bytesOfDelimited(type.sizeOfFields(value)),
    put(to, value) {
      to.uint32(type.sizeOfFields(value));
      type.putFields(to, value);
    },
    get: (from) => type.getFields(from.nested(), {}),
  };
  return type;
}

function sizeOf(fields: readonly NamedField[], values: Values): number {
  let size = 0;
  for (const { name, tag, presence, type } of fields) {
    const value = values[name];
    if (value === undefined) continue;
    if (presence !== "repeated") size += bytesOfTag(tag) + type.size(value);
    else for (const one of value as unknown[]) size += bytesOfTag(tag) + type.size(one);
  }
  return size;
}

function putAll(fields: readonly NamedField[], to: ProtoWriter, values: Values): void {
  for (const { name, tag, presence, type } of fields) {
    const value = values[name];
    if (value === undefined) continue;
    if (presence !== "repeated") type.put(to.uint32(tag), value);
    else for (const one of value as unknown[]) type.put(to.uint32(tag), one);
  }
}

function getAll(fields: readonly NamedField[], from: ProtoReader, values: Values): Values {
  for (const field of fields) if (field.presence === "repeated") values[field.name] = [];
  while (from.hasMore) {
    const tag = from.tag();
    const field = fieldOf(fields, tag);
    if (field === undefined) {
      from.skip(tag);
      continue;
    }
    const value = field.type.get(from);
    if (value === undefined) continue;
    if (field.presence === "repeated") (values[field.name] as unknown[]).push(value);
    else values[field.name] = value;
  }
  for (const field of fields) {
    if (field.presence === "required" && values[field.name] === undefined) throw missingField(field.name);
  }
  return values;
}

export function missingField(name: string): LogError {
  return new LogError("malformed-frame", `a message lacks the required field ${name}`);
}

function fieldOf(fields: readonly NamedField[], tag: number): NamedField | undefined {
  for (const field of fields) if (field.tag === tag) return field;
  return undefined;
}
