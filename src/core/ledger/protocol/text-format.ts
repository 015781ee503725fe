import { LogError } from "../../base/errors.ts";
import type { EnumType, MessageType, NamedField, ProtoType } from "./protobuf.ts";

/**
 * Protobuf's text format, which BookKeeper uses for cookies, under-replication markers and older ledger
 * metadata:
 *
 * ```
 * state: OPEN
 * segment {
 *   ensembleMember: "127.0.0.1:3181"
 * }
 * ```
 */
export function printText<T extends object>(type: MessageType<T>, value: T): string {
  return printFields(type.fields, value, "");
}

function printFields(fields: readonly NamedField[], value: object, indent: string): string {
  let printed = "";
  for (const { name, presence, type } of fields) {
    const fieldContent = (value as Record<string, unknown>)[name];
    if (fieldContent === undefined) continue;
    for (const one of presence === "repeated" ? (fieldContent as readonly unknown[]) : [fieldContent])
      printed += `${indent}${name}${printValue(type, one, indent)}\n`;
  }
  return printed;
}

function printValue(type: ProtoType<unknown>, value: unknown, indent: string): string {
  switch (type.kind) {
    case "message": {
      const { fields } = type as MessageType<unknown>;
      return ` {\n${printFields(fields, value as object, `${indent}  `)}${indent}}`;
    }
    case "text":
      return `: ${quoted(new TextEncoder().encode(value as string))}`;
    case "bytes":
      return `: ${quoted(value as Uint8Array)}`;
    default:
      return `: ${String(value)}`;
  }
}

const escapes: ReadonlyMap<string, number> = new Map([
  ["a", 7],
  ["b", 8],
  ["f", 12],
  ["n", 10],
  ["r", 13],
  ["t", 9],
  ["v", 11],
  ["\\", 92],
  ["'", 39],
  ['"', 34],
]);
const letters = new Map([...escapes].map(([letter, byte]) => [byte, letter]));

function quoted(bytes: Uint8Array): string {
  let inside = "";
  for (const byte of bytes) {
    const letter = letters.get(byte);
    if (letter !== undefined) inside += `\\${letter}`;
    else if (byte >= 32 && byte < 127) inside += String.fromCharCode(byte);
    else inside += `\\${byte.toString(8).padStart(3, "0")}`;
  }
  return `"${inside}"`;
}

/** A parsed value: a bare word, a string, or the fields of a message. */
type Parsed = string | Uint8Array | ParsedFields;
type ParsedFields = readonly (readonly [name: string, value: Parsed])[];

const tokens =
  /(?:\s|#[^\n]*)*(?:([A-Za-z0-9_+.-]+)|"((?:[^"\\\n]|\\.)*)"|'((?:[^'\\\n]|\\.)*)'|([:{}<>;,]))|(?:\s|#[^\n]*)+$/gy;
const nestingMax = 8;

/** @throws LogError malformed-frame */
export function parseText<T extends object>(type: MessageType<T>, printed: string): T {
  const words: (string | Uint8Array)[] = [];
  tokens.lastIndex = 0;
  while (tokens.lastIndex < printed.length) {
    const found = tokens.exec(printed);
    if (found === null) throw malformed("the text is not in protobuf text format");
    const [, word, double, single, sign] = found;
    const string = double ?? single;
    if (string !== undefined) words.push(unquoted(string));
    else if (word !== undefined || sign !== undefined) words.push((word ?? sign) as string);
  }
  const end = words.length;
  const at = { next: 0 };
  const fields = parseFields(words, at, 0);
  if (at.next !== end) throw malformed("unmatched closing bracket");
  return valuesOf(type.fields, fields) as T;
}

function malformed(what: string): LogError {
  return new LogError("malformed-frame", what);
}

function parseFields(
  words: readonly (string | Uint8Array)[],
  at: { next: number },
  nesting: number,
): ParsedFields {
  if (nesting > nestingMax) throw malformed("messages are nested too deeply");
  const fields: (readonly [string, Parsed])[] = [];
  while (at.next < words.length && words[at.next] !== "}" && words[at.next] !== ">") {
    const name = words[at.next++];
    if (name === ";" || name === ",") continue;
    if (typeof name !== "string") throw malformed("expected a field name, found a string");
    if (words[at.next] === ":") at.next += 1;
    const first = words[at.next++];
    if (first === undefined) throw malformed(`no value for ${name}`);
    if (first !== "{" && first !== "<") {
      fields.push([name, first]);
      continue;
    }
    fields.push([name, parseFields(words, at, nesting + 1)]);
    if (words[at.next++] !== (first === "{" ? "}" : ">")) throw malformed(`${name} is not closed`);
  }
  return fields;
}

function unquoted(inside: string): Uint8Array {
  const bytes: number[] = [];
  const parts = /\\x([0-9a-fA-F]{1,2})|\\([0-7]{1,3})|\\(.)|[^\\]+/g;
  for (const [match, hex, octal, letter] of inside.matchAll(parts)) {
    if (hex !== undefined) bytes.push(Number.parseInt(hex, 16));
    else if (octal !== undefined) bytes.push(Number.parseInt(octal, 8) & 255);
    else if (letter === undefined) for (const byte of new TextEncoder().encode(match)) bytes.push(byte);
    else {
      const byte = escapes.get(letter);
      if (byte === undefined) throw malformed(`unknown escape \\${letter}`);
      bytes.push(byte);
    }
  }
  return Uint8Array.from(bytes);
}

function valuesOf(fields: readonly NamedField[], parsed: ParsedFields): object {
  const values: Record<string, unknown> = {};
  for (const { name, presence } of fields) if (presence === "repeated") values[name] = [];
  for (const [name, given] of parsed) {
    const field = fields.find((one) => one.name === name);
    if (field === undefined) continue;
    const value = fieldValue(field, given);
    if (field.presence === "repeated") (values[name] as unknown[]).push(value);
    else values[name] = value;
  }
  for (const { name, presence } of fields) {
    if (presence === "required" && values[name] === undefined)
      throw malformed(`a message lacks the required field ${name}`);
  }
  return values;
}

function fieldValue({ name, type }: NamedField, given: Parsed): unknown {
  const isWord = typeof given === "string";
  switch (type.kind) {
    case "message":
      if (Array.isArray(given)) return valuesOf((type as MessageType<unknown>).fields, given as ParsedFields);
      break;
    case "text":
      if (given instanceof Uint8Array) return new TextDecoder().decode(given);
      break;
    case "bytes":
      if (given instanceof Uint8Array) return given;
      break;
    case "enum":
      if (isWord && Object.hasOwn((type as EnumType<string>).numbers, given)) return given;
      break;
    case "integer":
      if (isWord && /^-?\d+$/.test(given) && Number.isSafeInteger(Number(given))) return Number(given);
      break;
    case "bigint":
      if (isWord && /^-?\d{1,20}$/.test(given)) return BigInt.asIntN(64, BigInt(given));
      break;
  }
  throw malformed(`invalid value for ${name}`);
}
