import { assert } from "../../base/assert.ts";
import { LogError } from "../../base/errors.ts";
import { bigintOfWords, highWordOf, lowWordOf } from "./words.ts";

/** Protobuf's wire primitives: varints, tags and lengths. */
export const varint = 0;
const fixed64 = 1;
export const lengthDelimited = 2;
const fixed32 = 5;

/** The upper 32 bits of an integer, in two's complement. */
function highWord(value: number): number {
  return Math.floor(value / 0x1_0000_0000) >>> 0;
}

/** How many bytes `ProtoWriter.words` writes. */
function bytesOfWords(low: number, high: number): number {
  const bits = high === 0 ? 32 - Math.clz32(low) : 64 - Math.clz32(high);
  return bits <= 7 ? 1 : Math.ceil(bits / 7);
}

export function bytesOfTag(tag: number): number {
  return bytesOfWords(tag, 0);
}

export function bytesOfInteger(value: number): number {
  return bytesOfWords(value >>> 0, highWord(value));
}

export function bytesOfBigint(value: bigint): number {
  return bytesOfWords(lowWordOf(value), highWordOf(value));
}

/** The size of a string, bytes or a nested message, with its length prefix. */
export function bytesOfDelimited(length: number): number {
  return bytesOfWords(length, 0) + length;
}

/** Writes one message whose size is known. */
export class ProtoWriter {
  private readonly target: Uint8Array;
  private at = 0;

  /** @param target a buffer of exactly the message's size. */
  constructor(target: Uint8Array) {
    this.target = target;
  }

  /** Writes a tag, a length or another unsigned 32-bit number. */
  uint32(value: number): this {
    return this.words(value, 0);
  }

  integer(value: number): this {
    return this.words(value >>> 0, highWord(value));
  }

  bigint(value: bigint): this {
    return this.words(lowWordOf(value), highWordOf(value));
  }

  /** Writes bytes with their length prefix. */
  delimited(bytes: Uint8Array): this {
    this.uint32(bytes.length).raw(bytes);
    return this;
  }

  /** Writes a varint, given as its lower and upper 32 bits. */
  private words(low: number, high: number): this {
    while (high !== 0 || low > 127) {
      this.target[this.at++] = (low & 127) | 128;
      low = ((low >>> 7) | (high << 25)) >>> 0;
      high >>>= 7;
    }
    this.target[this.at++] = low;
    return this;
  }

  raw(bytes: Uint8Array): void {
    this.target.set(bytes, this.at);
    this.at += bytes.length;
  }

  finish(): Uint8Array {
    assert(this.at === this.target.length, "a message has the size that was computed for it");
    return this.target;
  }
}

/** Reads the fields of one message. Invalid input throws `malformed-frame`. */
export class ProtoReader {
  private readonly source: Uint8Array;
  private at: number;
  private readonly end: number;
  /** The upper 32 bits of the most recently read integer. */
  private high = 0;

  constructor(source: Uint8Array, start = 0, end: number = source.length) {
    this.source = source;
    this.at = start;
    this.end = end;
  }

  get hasMore(): boolean {
    return this.at < this.end;
  }

  get position(): number {
    return this.at;
  }

  /** @returns the lower 32 bits of a varint, unsigned. */
  private low(): number {
    const first = this.byte();
    this.high = 0;
    if (first < 128) return first;
    let low = first & 127;
    for (let shift = 7; shift < 70; shift += 7) {
      const byte = this.byte();
      const bits = byte & 127;
      if (shift < 32) low |= bits << shift;
      if (shift === 28) this.high = bits >>> 4;
      if (shift > 28) this.high |= bits << (shift - 32);
      if (byte < 128) {
        this.high >>>= 0;
        return low >>> 0;
      }
    }
    throw new LogError("malformed-frame", "a varint is longer than ten bytes");
  }

  private byte(): number {
    if (this.at >= this.end) throw new LogError("malformed-frame", "the message ends within a field");
    return this.source[this.at++] as number;
  }

  integer(): number {
    const low = this.low();
    const value = (this.high | 0) * 0x1_0000_0000 + low;
    if (!Number.isSafeInteger(value)) throw new LogError("malformed-frame", "an integer exceeds 2^53 - 1");
    return value;
  }

  bigint(signed: boolean): bigint {
    const low = this.low();
    return bigintOfWords(low, this.high, signed);
  }

  tag(): number {
    const tag = this.low();
    if (this.high !== 0 || tag < 8) throw new LogError("malformed-frame", "a field has an invalid number");
    return tag;
  }

  private length(): number {
    const length = this.low();
    if (this.high !== 0 || length > this.end - this.at)
      throw new LogError("malformed-frame", "a field extends past the end of its message");
    return length;
  }

  slice(): Uint8Array {
    const length = this.length();
    this.at += length;
    return this.source.subarray(this.at - length, this.at);
  }

  /** Returns a reader for the nested message at this position, and skips it. */
  nested(): ProtoReader {
    const length = this.length();
    this.at += length;
    return new ProtoReader(this.source, this.at - length, this.at);
  }

  /** Skips the value of an unknown field. */
  skip(tag: number): void {
    const wireType = tag & 7;
    if (wireType === varint) this.low();
    else if (wireType === lengthDelimited) {
      const length = this.length();
      this.at += length;
    } else if (wireType === fixed64 || wireType === fixed32) {
      const bytes = wireType === fixed64 ? 8 : 4;
      if (bytes > this.end - this.at)
        throw new LogError("malformed-frame", "the message ends within a field");
      this.at += bytes;
    } else throw new LogError("malformed-frame", `a field has the unknown wire type ${wireType}`);
  }
}
