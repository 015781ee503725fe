import { allocateSlice, type ByteReader, type ByteWriter, SlabAllocator } from "../base/bytes.ts";
import { LogError } from "../base/errors.ts";
import { borrowingUtf8 } from "../base/utf8.ts";

/**
 * Jute, the encoding of ZooKeeper's records: big-endian and without tags. A field both encodes and decodes,
 * so that servers, clients and tests share one description of each record.
 */
export interface Field<T> {
  put(w: ByteWriter, value: T): void;
  /** @throws LogError malformed-frame if the input is truncated or has an invalid length. */
  get(r: ByteReader): T;
}

export const int: Field<number> = {
  put: (w, value) => void w.u32(value),
  get: (r) => r.u32() | 0,
};

/** Converting through bytes is several times faster than BigInt arithmetic, which allocates at each step. */
const longBytes = new DataView(new ArrayBuffer(8));

/** Session ids, and zxids from other servers, need all 64 bits. */
export const long: Field<bigint> = {
  put: (w, value) => {
    longBytes.setBigInt64(0, value);
    w.u32(longBytes.getInt32(0)).u32(longBytes.getInt32(4));
  },
  get: (r) => {
    longBytes.setUint32(0, r.u32());
    longBytes.setUint32(4, r.u32());
    return longBytes.getBigInt64(0);
  },
};

export const boolean: Field<boolean> = {
  put: (w, value) => void w.u8(value ? 1 : 0),
  get: (r) => r.u8() !== 0,
};

const utf8 = borrowingUtf8();
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
/** For ASCII text up to this length, a loop is faster than TextDecoder. */
const shortBytesMax = 64;

function readUtf8(r: ByteReader, length: number): string {
  const at = r.skip(length);
  const { buffer } = r;
  if (length > shortBytesMax) return decoder.decode(buffer.subarray(at, at + length));
  const codes = new Array<number>(length);
  for (let i = at; i < at + length; i++) {
    const byte = buffer[i] as number;
    if (byte > 127) return decoder.decode(buffer.subarray(at, at + length));
    codes[i - at] = byte;
  }
  return String.fromCharCode.apply(null, codes);
}

/** @returns -1 for null. */
function lengthOf(r: ByteReader, itemBytesMin: number): number {
  const length = r.u32() | 0;
  if (length === -1) return -1;
  if (length < 0 || length * itemBytesMin > r.remaining)
    throw new LogError("malformed-frame", `invalid length ${length} with ${r.remaining} bytes remaining`);
  return length;
}

/** Null is distinct from the empty string. */
export const ustring: Field<string | null> = {
  put: (w, value) => {
    if (value === null) w.u32(-1);
    else w.bytes(utf8(value));
  },
  get: (r) => {
    const length = lengthOf(r, 1);
    return length < 0 ? null : readUtf8(r, length);
  },
};

/** Null is distinct from the empty buffer. Decoding returns a copy. */
export const buffer: Field<Uint8Array | null> = {
  put: (w, value) => {
    if (value === null) w.u32(-1);
    else w.bytes(value);
  },
  get: (r) => {
    const length = lengthOf(r, 1);
    return length < 0 ? null : copyOf(r, length);
  },
};

/** Like `buffer`, but decoding returns a view of the input. For data that the tree copies anyway. */
export const bufferView: Field<Uint8Array | null> = {
  put: buffer.put,
  get: (r) => {
    const length = lengthOf(r, 1);
    if (length < 0) return null;
    const at = r.skip(length);
    return r.buffer.subarray(at, at + length);
  },
};

/** V8 keeps arrays of up to 64 bytes on its heap. For a larger one, the allocation costs far more than the copy. */
const [pooledBytesMin, pooledBytesMax] = [65, 2_048];
const pool = new SlabAllocator(16_384);

function copyOf(r: ByteReader, length: number): Uint8Array {
  if (length < pooledBytesMin || length > pooledBytesMax) return r.raw(length);
  const at = r.skip(length);
  const copy = allocateSlice(pool, length);
  copy.set(r.buffer.subarray(at, at + length));
  return copy;
}

/**
 * @param itemBytesMin the minimum size of an item, so that an impossible count is refused before any
 * allocation.
 */
export function vector<T>(item: Field<T>, itemBytesMin = 4): Field<readonly T[] | null> {
  return {
    put: (w, value) => {
      w.u32(value === null ? -1 : value.length);
      for (const one of value ?? []) item.put(w, one);
    },
    get: (r) => {
      const count = lengthOf(r, itemBytesMin);
      if (count < 0) return null;
      const items: T[] = [];
      for (let i = 0; i < count; i++) items.push(item.get(r));
      return items;
    },
  };
}

/** A record whose fields are encoded in declaration order. */
export function record<T extends object>(fields: { readonly [K in keyof T]-?: Field<T[K]> }): Field<T> {
  const rows = Object.entries(fields) as [keyof T, Field<T[keyof T]>][];
  return {
    put: (w, value) => {
      for (const [name, field] of rows) field.put(w, value[name]);
    },
    get: (r) => {
      const value: Partial<T> = {};
      for (const [name, field] of rows) value[name] = field.get(r);
      return value as T;
    },
  };
}
