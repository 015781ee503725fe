import { ByteReader, concatBytes } from "../../base/bytes.ts";
import { LogError } from "../../base/errors.ts";
import { mebibyte } from "../../base/units.ts";
import { long } from "../jute.ts";
import { adler32 } from "./adler32.ts";

/**
 * A decoder of a file that need not fit in memory. It yields whenever it needs input, and is resumed with the
 * file's next bytes, or with undefined at the end. It throws LogError damaged.
 */
export type Parser<T> = Generator<void, T, Uint8Array | undefined>;

/** The largest field or transaction. ZooKeeper's own limit, `jute.maxbuffer`, is 1 MiB by default. */
export const fieldBytesMax: number = 256 * mebibyte;

/** Runs a parser on input that is in memory. */
export function parse<T>(parser: Parser<T>, pieces: readonly Uint8Array[]): T {
  let step = parser.next();
  for (let at = 0; step.done !== true; at++) step = parser.next(pieces[at]);
  return step.value;
}

/** A parser's position in its file. */
export class Input {
  /** The number of bytes consumed. */
  offset = 0;
  private buffer: Uint8Array = new Uint8Array(0);
  private at = 0;

  /** Consumes `bytes`, or fewer at the end of the file. */
  *takeUpTo(bytes: number): Parser<ByteReader> {
    if (this.buffer.length - this.at < bytes) yield* this.fill(bytes);
    const start = this.at;
    this.at = Math.min(start + bytes, this.buffer.length);
    this.offset += this.at - start;
    return new ByteReader(this.buffer, start, this.at);
  }

  private *fill(bytes: number): Parser<void> {
    const pieces = [this.buffer.subarray(this.at)];
    for (let buffered = this.buffer.length - this.at; buffered < bytes;) {
      const piece = yield;
      if (piece === undefined) break;
      pieces.push(piece);
      buffered += piece.length;
    }
    this.buffer = concatBytes(pieces);
    this.at = 0;
  }

  *take(bytes: number): Parser<ByteReader> {
    if (bytes < 0 || bytes > fieldBytesMax)
      throw corrupt(`invalid length ${bytes} before offset ${this.offset}`);
    const r = yield* this.takeUpTo(bytes);
    if (r.remaining < bytes) throw corrupt(`the file is truncated at offset ${this.offset}`);
    return r;
  }

  *int(): Parser<number> {
    return (yield* this.take(4)).u32() | 0;
  }

  /** Consumes the rest of the file. @returns whether it has only zeros. */
  *isRestZero(): Parser<boolean> {
    let piece: Uint8Array | undefined = this.buffer.subarray(this.at);
    for (; piece !== undefined; piece = yield) if (!isZero(piece)) return false;
    return true;
  }
}

/** Keeps the checksum of all that was consumed. */
export class CheckedInput extends Input {
  checksum = 1;

  override *takeUpTo(bytes: number): Parser<ByteReader> {
    const r = yield* super.takeUpTo(bytes);
    this.checksum = adler32(r.buffer, r.position, r.position + r.remaining, this.checksum);
    return r;
  }
}

/** The unread bytes of a reader. */
export function restOf({ buffer, position, remaining }: ByteReader): Uint8Array {
  return buffer.subarray(position, position + remaining);
}

export function isZero(bytes: Uint8Array): boolean {
  for (let at = 0; at < bytes.length; at++) if (bytes[at] !== 0) return false;
  return true;
}

export const fileHeaderBytes = 16;
const fileVersion = 2;

/** Snapshots and logs begin with four letters, a version and an unused id. */
export function checkFileHeader(r: ByteReader, magic: "ZKSN" | "ZKLG"): void {
  if (r.remaining < fileHeaderBytes || String.fromCharCode(...r.raw(4)) !== magic)
    throw corrupt(`the file does not begin with ${magic}`);
  const version = r.u32();
  if (version !== fileVersion) throw corrupt(`the file has format version ${version}, not ${fileVersion}`);
}

/** Whether the bytes are the start of a header, up to where the file ends or zeros follow. */
export function isTornHeader(bytes: Uint8Array, magic: "ZKLG"): boolean {
  const known = [...Array.from(magic, (letter) => letter.charCodeAt(0)), 0, 0, 0, fileVersion];
  const differs = known.findIndex((byte, at) => bytes[at] !== byte);
  return differs < 0 ? bytes.length < fileHeaderBytes : isZero(bytes.subarray(differs));
}

/** Reads a zxid or a time. This server keeps them in 53 bits. */
export function wholeNumber(r: ByteReader, what: string): number {
  const value = long.get(r);
  if (value >= 0n && value <= Number.MAX_SAFE_INTEGER) return Number(value);
  throw corrupt(`${what} ${value} is outside the supported range of 0 to 2^53 - 1`);
}

export function corrupt(message: string): LogError {
  return new LogError("damaged", message, { retry: "never" });
}
