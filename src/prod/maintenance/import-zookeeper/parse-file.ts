import * as fs from "node:fs";
import { pipeline } from "node:stream";
import { createGunzip } from "node:zlib";
import { LogError } from "../../../core/base/errors.ts";
import { mebibyte } from "../../../core/base/units.ts";
import { corrupt, type Parser } from "../../../core/metadata/import/input.ts";
import { parseSnappyStream } from "../../../core/metadata/import/snappy.ts";
import { type ApacheFile, unreadable } from "./apache-files.ts";

/** Reports how far a step of the import has come. It throws to cancel the import. */
export type Progress = (step: string, done: number, total: number) => void;

/**
 * Feeds a file to a parser, decompressing it according to its extension.
 * @throws LogError damaged, with the file's name; bad-configuration if the file cannot be read.
 */
export async function parseFile<T>(file: ApacheFile, parser: Parser<T>, progress: Progress): Promise<T> {
  const stream = fs.createReadStream(file.path, { highWaterMark: mebibyte });
  try {
    let step = parser.next();
    for await (const piece of decompressed(file.path, stream)) {
      if (step.done !== true) step = parser.next(piece);
      progress(`reading ${file.path}`, stream.bytesRead, file.bytes);
    }
    while (step.done !== true) step = parser.next(undefined);
    return step.value;
  } catch (error) {
    const { code, message, syscall } = error as NodeJS.ErrnoException;
    const isCorrupt = error instanceof LogError ? code === "damaged" : code?.startsWith("Z_") === true;
    if (isCorrupt) throw corrupt(`${file.path}: ${message}`);
    throw syscall === undefined ? error : unreadable(file.path, error);
  } finally {
    stream.destroy();
  }
}

function decompressed(name: string, stream: fs.ReadStream): AsyncIterable<Uint8Array> {
  // The pipeline passes an error of the file on to its last stream, whose reader reports it.
  if (name.endsWith(".gz")) return pipeline(stream, createGunzip({ chunkSize: mebibyte }), () => undefined);
  return name.endsWith(".snappy") ? fromSnappy(stream) : stream;
}

async function* fromSnappy(stream: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const blocks: Uint8Array[] = [];
  const parser = parseSnappyStream((block) => blocks.push(block));
  let step = parser.next();
  for await (const piece of stream) {
    step = parser.next(piece);
    yield* blocks.splice(0);
  }
  while (step.done !== true) step = parser.next(undefined);
}
