import type { ByteReader, ByteWriter } from "../base/bytes.ts";

const pageBytes = 512;
const pageEntries = pageBytes * 8;
/** Keeps a chunk well below `snapshotChunkBytesMax`. */
const pagesPerChunk = 128;

/**
 * Which commands a program has refused, as a bitmap over the log's indexes. Only pages with a refusal exist, so it
 * takes at most one bit for each retained entry.
 */
export class Refusals {
  /** By page number, in ascending order. Only the last page still changes. */
  private readonly pages = new Map<number, Uint8Array>();
  private first: number;

  constructor(knownFrom = 0) {
    this.first = knownFrom;
  }

  /** Nothing is known about earlier commands. */
  get knownFrom(): number {
    return this.first;
  }

  /** @param index must be higher than all earlier ones. */
  add(index: number): void {
    const number = Math.floor(index / pageEntries);
    const page = this.pages.getOrInsertComputed(number, () => new Uint8Array(pageBytes));
    const bit = index % pageEntries;
    page[bit >> 3] = (page[bit >> 3] as number) | (1 << (bit & 7));
  }

  has(index: number): boolean {
    const bit = index % pageEntries;
    const byte = this.pages.get(Math.floor(index / pageEntries))?.[bit >> 3] ?? 0;
    return (byte & (1 << (bit & 7))) !== 0;
  }

  forgetBefore(index: number): void {
    this.first = Math.max(this.first, index);
    for (const number of this.pages.keys()) {
      if ((number + 1) * pageEntries > index) return;
      this.pages.delete(number);
    }
  }

  /** A point-in-time copy, in at least one chunk. @param begin starts a chunk. */
  snapshot(begin: () => ByteWriter): Iterable<Uint8Array> {
    const { first } = this;
    const pages = [...this.pages];
    const last = pages.at(-1);
    if (last !== undefined) last[1] = last[1].slice();
    return (function* () {
      for (let at = 0; at === 0 || at < pages.length; at += pagesPerChunk) {
        const w = begin().u64(first);
        for (const [number, page] of pages.slice(at, at + pagesPerChunk)) w.u64(number).raw(page);
        yield w.finish();
      }
    })();
  }

  /** Adds the next chunk of a snapshot. */
  restore(r: ByteReader): void {
    this.first = r.u64();
    while (r.remaining > 0) this.pages.set(r.u64(), r.raw(pageBytes));
  }
}
