import { ByteReader, sameBytes } from "../../base/bytes.ts";
import { corrupt, Input, type Parser, restOf } from "./input.ts";

const magic = Uint8Array.of(0x82, 0x53, 0x4e, 0x41, 0x50, 0x50, 0x59, 0);
/** A copy of three bytes yields at most 64. */
const expansionMax = 22;

/** Decompresses a stream of the library snappy-java: a header, then blocks with length prefixes. */
export function* parseSnappyStream(emit: (bytes: Uint8Array) => void): Parser<void> {
  const input = new Input();
  // Two version numbers follow the magic.
  if (!sameBytes((yield* input.take(16)).raw(magic.length), magic))
    throw corrupt("the file is not a Snappy stream");
  for (;;) {
    const length = yield* input.takeUpTo(4);
    if (length.remaining === 0) return;
    if (length.remaining < 4) throw corrupt(`the file is truncated at offset ${input.offset}`);
    emit(decompressBlock(restOf(yield* input.take(length.u32()))));
  }
}

/** A block is its uncompressed size, then literals and copies of earlier output. */
function decompressBlock(block: Uint8Array): Uint8Array {
  const r = new ByteReader(block);
  const size = varint(r);
  if (size > expansionMax * block.length) throw invalid();
  const out = new Uint8Array(size);
  let at = 0;
  while (r.remaining > 0) {
    const tag = r.u8();
    const [kind, high] = [tag & 3, tag >>> 2];
    if (kind === 0) {
      const length = 1 + (high < 60 ? high : littleEndian(r, high - 59));
      if (length > r.remaining || at + length > size) throw invalid();
      const from = r.skip(length);
      out.set(block.subarray(from, from + length), at);
      at += length;
    } else {
      const length = kind === 1 ? 4 + (high & 7) : 1 + high;
      const distance =
        kind === 1 ? (high >>> 3) * 256 + littleEndian(r, 1) : littleEndian(r, kind === 2 ? 2 : 4);
      if (distance === 0 || distance > at || at + length > size) throw invalid();
      // Byte by byte, because a copy may overlap its own output.
      for (const end = at + length; at < end; at++) out[at] = out[at - distance] as number;
    }
  }
  if (at !== size) throw invalid();
  return out;
}

function varint(r: ByteReader): number {
  for (let value = 0, scale = 1; r.remaining > 0 && scale <= 0x1000_0000; scale *= 128) {
    const byte = r.u8();
    value += (byte & 127) * scale;
    if (byte < 128) return value;
  }
  throw invalid();
}

function littleEndian(r: ByteReader, bytes: number): number {
  if (r.remaining < bytes) throw invalid();
  let value = 0;
  for (let scale = 1, left = bytes; left > 0; left--, scale *= 256) value += r.u8() * scale;
  return value;
}

function invalid(): Error {
  return corrupt("a Snappy block is invalid");
}
