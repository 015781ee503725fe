import * as fc from "fast-check";
import { ByteReader, ByteWriter } from "#core/base/bytes";

/** A request as its encoded fields, each with the encodings of the wrong values that it can be given. */
export type MutableRequest = readonly { readonly valid: Uint8Array; readonly wrong: readonly Uint8Array[] }[];

export const oddTexts: readonly string[] = [
  ...["", "constructor", "__proto__", "/constructor", "/__proto__", "toString"],
  ...["/", "//", "..", "/a/../b", "a b", "\u0000", "\r\n", "größe😀", "-1", "x".repeat(12_000)],
];

const missing = new Uint8Array(0);
const utf8 = (text: string): Uint8Array => Buffer.from(text);

/**
 * Requests with up to three wrong fields. Use `examples` with it: they have every wrong value of every field once.
 * @param requests at least one valid request of each operation.
 */
export function mutations(requests: { readonly [operation: string]: MutableRequest }): {
  readonly arbitrary: fc.Arbitrary<Mutated>;
  readonly examples: [Mutated][];
} {
  const all = Object.entries(requests);
  const examples = all.flatMap(([operation, fields]) =>
    fields.flatMap(({ wrong }, field) =>
      wrong.map((_, value): [Mutated] => [mutated(operation, fields, [[field, value]])]),
    ),
  );
  const edits = fc.array(fc.tuple(fc.nat(), fc.nat()), { maxLength: 3 });
  const arbitrary = fc
    .tuple(fc.constantFrom(...all), edits)
    .map(([[name, fields], some]) => mutated(name, fields, some));
  return { arbitrary, examples };
}

export interface Mutated {
  readonly operation: string;
  readonly bytes: Uint8Array;
}

function mutated(
  operation: string,
  fields: MutableRequest,
  edits: readonly (readonly [number, number])[],
): Mutated {
  const parts = fields.map(({ valid, wrong }, at) => {
    const edit = edits.find(([field]) => field % fields.length === at);
    return edit === undefined ? valid : (wrong[edit[1] % wrong.length] as Uint8Array);
  });
  return { operation, bytes: new Uint8Array(Buffer.concat(parts)) };
}

// ---- Protocols of fixed layout

/** The fields that an encoder writes. It may end with a reserved range that holds bytes with their lengths. */
export function fieldsOf(encode: (w: ByteWriter) => void): MutableRequest {
  const fields: MutableRequest[number][] = [];
  const record = (method: "u8" | "u16" | "u32" | "u64" | "bytes" | "text" | "ascii") => (value: never) => {
    const valid = new ByteWriter(16)[method](value).finish();
    const wrong = method.startsWith("u")
      ? wrongIntegers(valid.length)
      : wrongStrings(method === "ascii" ? 2 : 4);
    fields.push({ valid, wrong });
    return recorder;
  };
  const methods = ["u8", "u16", "u32", "u64", "bytes", "text", "ascii"] as const;
  const recorder = {
    ...Object.fromEntries(methods.map((method) => [method, record(method)])),
    block: new Uint8Array(0),
    reserve(bytes: number): number {
      this.block = new Uint8Array(bytes);
      return 0;
    },
  };
  encode(recorder as ByteWriter);
  const reserved = new ByteReader(recorder.block);
  while (reserved.remaining > 0) record("bytes")(reserved.bytes(reserved.remaining) as never);
  return fields;
}

function integer(width: number, value: bigint): Uint8Array {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(BigInt.asUintN(64, value));
  return bytes.subarray(8 - width);
}

function prefixed(width: number, bytes: Uint8Array): Uint8Array {
  return Buffer.concat([integer(width, BigInt(bytes.length)), bytes]);
}

function wrongIntegers(width: number): Uint8Array[] {
  const top = 1n << BigInt(8 * width - 1);
  const values = [0n, 1n, 7n, -1n, -2n, top, top - 1n, (1n << 53n) - 1n];
  return [missing, prefixed(4, utf8("constructor")), ...values.map((value) => integer(width, value))];
}

function wrongStrings(width: number): Uint8Array[] {
  // Null, a negative length, and lengths without their bytes.
  const lengths = [-1n, -2n, 7n, (1n << BigInt(8 * width - 1)) - 1n].map((length) => integer(width, length));
  const texts = [...oddTexts.map(utf8), Uint8Array.of(0x2f, 0xff, 0xc0)];
  return [missing, ...lengths, ...texts.map((text) => prefixed(width, text))];
}

// ---- Protocol Buffers

type ProtoValue = bigint | string | Uint8Array;

function varint(value: bigint): Uint8Array {
  const bytes: number[] = [];
  let left = BigInt.asUintN(64, value);
  for (; left > 127n; left >>= 7n) bytes.push(Number(left & 127n) | 128);
  return Uint8Array.of(...bytes, Number(left));
}

export function protoField(number: number, value: ProtoValue): Uint8Array {
  if (typeof value === "bigint") return Buffer.concat([varint(BigInt(number << 3)), varint(value)]);
  const bytes = typeof value === "string" ? utf8(value) : value;
  return Buffer.concat([varint(BigInt((number << 3) | 2)), varint(BigInt(bytes.length)), bytes]);
}

/** A message by field number. Every field gets numbers and strings alike, and so also values of the wrong type. */
export function protoFields(message: { readonly [number: number]: ProtoValue }): MutableRequest {
  const values = [
    0n,
    1n,
    -1n,
    1n << 32n,
    (1n << 53n) - 1n,
    1n << 53n,
    (1n << 63n) - 1n,
    1n << 63n,
    ...oddTexts,
  ];
  return Object.entries(message).map(([key, value]) => {
    const number = Number(key);
    const lengthWithoutBytes = Buffer.concat([varint(BigInt((number << 3) | 2)), varint(1n << 31n)]);
    const fixed32 = Uint8Array.of((number << 3) | 5, 255, 255, 255, 255);
    const wrong = [missing, lengthWithoutBytes, fixed32, ...values.map((one) => protoField(number, one))];
    return { valid: protoField(number, value), wrong };
  });
}
