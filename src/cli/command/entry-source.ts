import * as fs from "node:fs";
import { Readable } from "node:stream";
import { entryBodyBytesMax } from "../../core/base/entry.ts";
import { LogError } from "../../core/base/errors.ts";
import { InputError } from "../../prod/platform/process/command-fault.ts";
import { whyUnreadable } from "../../prod/platform/process/read-file.ts";
import type { AppendSource } from "./client-options.ts";

/**
 * Reads the entry to append.
 * @throws InputError if it cannot be read, LogError entry-too-large.
 */
export async function readSource(
  source: AppendSource,
  bytesMax: number = entryBodyBytesMax,
): Promise<Uint8Array | string> {
  if (source.kind === "text") return source.text;
  const stream = inputOf(source);
  const chunks: Buffer[] = [];
  let bytes = 0;
  try {
    for await (const chunk of stream) {
      const part = typeof chunk === "string" ? Buffer.from(chunk) : chunk;
      bytes += part.length;
      // Stop as soon as the limit is exceeded: the input may be endless.
      if (bytes > bytesMax) {
        throw new LogError("entry-too-large", `the entry exceeds the limit of ${bytesMax} bytes`);
      }
      chunks.push(part);
    }
  } catch (error) {
    if (error instanceof LogError) throw error;
    throw unreadable(source, error);
  }
  return Buffer.concat(chunks);
}

export function inputOf(source: AppendSource): Readable {
  if (source.kind === "text") return Readable.from([Buffer.from(source.text)]);
  return source.kind === "stdin" ? process.stdin : fs.createReadStream(source.path);
}

function unreadable(source: AppendSource, error: unknown): InputError {
  const name = source.kind === "file" ? source.path : "standard input";
  return new InputError(`${name}: ${whyUnreadable(error as NodeJS.ErrnoException)}`, { cause: error });
}

const [newline, carriageReturn] = [0x0a, 0x0d];

/**
 * The lines of an input as raw bytes, without their endings (`\n` or `\r\n`).
 * @throws InputError if it cannot be read, LogError entry-too-large.
 */
export async function* linesOf(
  source: AppendSource,
  input: Readable,
  bytesMax: number = entryBodyBytesMax,
): AsyncGenerator<Uint8Array> {
  let pending: Uint8Array[] = [];
  let bytes = 0;
  let line = 1;
  const check = (length: number): void => {
    if (length <= bytesMax) return;
    const text = `line ${line} exceeds the entry size limit of ${bytesMax} bytes`;
    throw new LogError("entry-too-large", text);
  };
  const add = (part: Uint8Array): void => {
    pending.push(part);
    bytes += part.length;
    // The last byte may be the `\r` of a line ending.
    check(bytes - 1);
  };
  const finished = (ends: boolean): Uint8Array => {
    const whole = Buffer.concat(pending);
    const body = ends && whole.at(-1) === carriageReturn ? whole.subarray(0, -1) : whole;
    check(body.length);
    pending = [];
    bytes = 0;
    line += 1;
    return body;
  };
  try {
    for await (const chunk of input as AsyncIterable<Uint8Array>) {
      let start = 0;
      for (let end = chunk.indexOf(newline); end >= 0; end = chunk.indexOf(newline, start)) {
        add(chunk.subarray(start, end));
        yield finished(true);
        start = end + 1;
      }
      if (start < chunk.length) add(chunk.subarray(start));
    }
  } catch (error) {
    throw error instanceof LogError ? error : unreadable(source, error);
  }
  if (bytes > 0) yield finished(false);
}
