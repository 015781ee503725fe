import { getU32, getU64, putU32, putU64 } from "../../base/bytes.ts";
import { borrowingUtf8 } from "../../base/utf8.ts";
import type { EntrySlice } from "../../commitlog/application.ts";

/*
 * The outcome of a command and the answer to a query, big-endian:
 *
 *   0  1, which no JSON begins with
 *   1  the number of slices (u32)      5  the bytes of the results (u32)
 *   9  the slices: where each long text is in the log, as index (u64), offset and length (u32)
 *      the results, as a JSON list with one for each call
 *      the bytes of the first slices, as many as the responding node has attached
 */
const marker = 1;
const headerBytes = 9;
export const sliceBytes = 16;

const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
const borrowUtf8 = borrowingUtf8();
const beyondAscii = /[\u0080-\uffff]/;

/** The most bytes that a string takes in a result. */
export const boundOf = (text: string): number => 6 * text.length + 3;

export class ResultWriter {
  /** An upper bound of the encoded size. */
  bytes: number = headerBytes + 2;
  private readonly results: string[] = [];
  private readonly slices: EntrySlice[] = [];

  /** @returns the number that stands for the slice in a result. */
  addSlice(slice: EntrySlice): number {
    this.bytes += sliceBytes;
    return this.slices.push(slice) - 1;
  }

  add(result: unknown): void {
    const json = JSON.stringify(result);
    this.bytes += 1 + (beyondAscii.test(json) ? 3 * json.length : json.length);
    this.results.push(json);
  }

  finish(): Uint8Array {
    const { slices } = this;
    const json = borrowUtf8(`[${this.results.join()}]`);
    const encoded = new Uint8Array(headerBytes + sliceBytes * slices.length + json.length);
    encoded[0] = marker;
    putU32(encoded, 1, slices.length);
    putU32(encoded, 5, json.length);
    let at = headerBytes;
    for (const { index, offset, length } of slices) {
      putU64(encoded, at, index);
      putU32(encoded, at + 8, offset);
      putU32(encoded, at + 12, length);
      at += sliceBytes;
    }
    encoded.set(json, at);
    return encoded;
  }
}

/** Otherwise the bytes are the JSON of a refusal. */
export function isResults(encoded: Uint8Array): boolean {
  return encoded[0] === marker && encoded.length > headerBytes;
}

export function slicesOf(encoded: Uint8Array): EntrySlice[] {
  const slices: EntrySlice[] = [];
  const end = headerBytes + sliceBytes * (isResults(encoded) ? getU32(encoded, 1) : 0);
  for (let at = headerBytes; at < end; at += sliceBytes)
    slices.push({
      index: getU64(encoded, at),
      offset: getU32(encoded, at + 8),
      length: getU32(encoded, at + 12),
    });
  return slices;
}

export interface DecodedResults {
  readonly results: readonly unknown[];
  readonly slices: readonly EntrySlice[];
  /** Those of the slices that were attached. */
  readonly texts: string[];
}

export function decodeResults(encoded: Uint8Array): DecodedResults {
  const slices = slicesOf(encoded);
  const start = headerBytes + sliceBytes * slices.length;
  let at = start + getU32(encoded, 5);
  const results = JSON.parse(decoder.decode(encoded.subarray(start, at)));
  const texts: string[] = [];
  for (const { length } of slices) {
    if (at + length > encoded.length) break;
    texts.push(textAt(encoded, at, length));
    at += length;
  }
  return { results, slices, texts };
}

export function textAt(bytes: Uint8Array, offset: number, length: number): string {
  return decoder.decode(bytes.subarray(offset, offset + length));
}
