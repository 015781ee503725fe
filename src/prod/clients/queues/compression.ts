import { inflateSync, type Zlib, zstdDecompressSync } from "node:zlib";
import { decompressLz4Frames } from "../../../core/base/lz4.ts";
import { mebibyte } from "../../../core/base/units.ts";
import { sysFlags } from "../../../core/broker/protocol/codes.ts";
import type { StoredMessage } from "../../../core/broker/protocol/message.ts";

type Body = Pick<StoredMessage, "sysFlag" | "body">;

export interface Decompressed {
  readonly plain: Uint8Array;
  /** The zlib stream, if the body is one, without trailing bytes. */
  readonly zlib?: Uint8Array;
}

/** By the compression bits of `sysFlag`. Clients that know only zlib set none. */
const codecs = ["zlib", "lz4", "zstd", "zlib"] as const;

function codecOf({ sysFlag }: Body): (typeof codecs)[number] | "none" | undefined {
  return (sysFlag & sysFlags.compressed) === 0 ? "none" : codecs[(sysFlag & sysFlags.compression) >>> 8];
}

/**
 * The body as the application passed it to its producer.
 * @returns undefined if it exceeds `bytesMax`, is corrupt, or uses an unknown codec.
 */
export function decompress(message: Body, bytesMax: number): Decompressed | undefined {
  const { body } = message;
  const codec = codecOf(message);
  if (codec === undefined) return undefined;
  if (codec === "none") return body.length > bytesMax ? undefined : { plain: body };
  if (codec === "zlib") return inflate(body, bytesMax);
  const plain = codec === "lz4" ? decompressLz4Frames(body, bytesMax) : decompressZstd(body, bytesMax);
  return plain && { plain };
}

function inflate(body: Uint8Array, bytesMax: number): Decompressed | undefined {
  try {
    // Node's type declarations do not cover the `info` option.
    const { buffer, engine } = inflateSync(body, { maxOutputLength: bytesMax, info: true }) as unknown as {
      buffer: Uint8Array;
      engine: Zlib;
    };
    return { plain: buffer, zlib: body.subarray(0, engine.bytesWritten) };
  } catch {
    return undefined;
  }
}

function decompressZstd(body: Uint8Array, bytesMax: number): Uint8Array | undefined {
  try {
    return zstdDecompressSync(body, { maxOutputLength: bytesMax });
  } catch {
    return undefined;
  }
}

/** For tools: a body that cannot be decompressed is returned unchanged. */
export function plainBody(message: Body, bytesMax: number = 64 * mebibyte): Uint8Array {
  return decompress(message, bytesMax)?.plain ?? message.body;
}
