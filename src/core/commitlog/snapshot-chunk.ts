import { ByteReader, ByteWriter } from "../base/bytes.ts";
import { crc32c } from "../base/crc32c.ts";
import { LogError } from "../base/errors.ts";

/** The kinds of snapshot chunk. */
export const chunkKinds = { head: 1, sessions: 2, application: 3, end: 4, outcomes: 5 } as const;

/** A chunk's content is followed by its number and a checksum of both. */
const trailerBytes = 8;

/** Encodes the chunks of one snapshot, each with a number and a checksum. */
export class ChunkWriter {
  private number = 0;
  private readonly writer: ByteWriter;

  /** @param blockBytes a size that most chunks fit into. */
  constructor(blockBytes: number) {
    this.writer = new ByteWriter(blockBytes);
  }

  begin(kind: number): ByteWriter {
    return this.writer.u8(kind);
  }

  end(): Uint8Array {
    const chunk = this.writer.u32(this.number).u32(0).finish();
    this.number += 1;
    const crc = crc32c(chunk, 0, chunk.length - 4);
    new DataView(chunk.buffer, chunk.byteOffset).setUint32(chunk.length - 4, crc);
    return chunk;
  }
}

export interface Chunk {
  readonly kind: number;
  readonly content: ByteReader;
}

/** @throws LogError damaged unless the chunk is intact and has this number. */
export function openChunk(chunk: Uint8Array, number: number): Chunk {
  if (chunk.length <= trailerBytes) throw corruptSnapshot(`chunk ${number} of a snapshot is truncated`);
  const trailer = new ByteReader(chunk, chunk.length - trailerBytes);
  if (trailer.u32() !== number) throw corruptSnapshot(`chunk ${number} of a snapshot is out of order`);
  if (trailer.u32() !== crc32c(chunk, 0, chunk.length - 4))
    throw corruptSnapshot(`chunk ${number} of a snapshot has a wrong checksum`);
  const content = new ByteReader(chunk, 0, chunk.length - trailerBytes);
  return { kind: content.u8(), content };
}

export function corruptSnapshot(message: string, cause?: unknown): LogError {
  return new LogError("damaged", message, cause === undefined ? undefined : { cause });
}

/** Decodes fields whose checksum is valid. @throws LogError damaged if they are incomplete. */
export function decodeFields<T>(read: () => T): T {
  try {
    return read();
  } catch (cause) {
    if (!(cause instanceof LogError) || cause.code !== "malformed-frame") throw cause;
    throw corruptSnapshot("a snapshot ends within a field", cause);
  }
}
