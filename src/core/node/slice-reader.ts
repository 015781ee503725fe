import { concatBytes } from "../base/bytes.ts";
import { entryBodyBytesMax } from "../base/entry.ts";
import { kibibyte } from "../base/units.ts";
import type { EntrySlice } from "../commitlog/application.ts";
import { frameBytesMax } from "../io/network.ts";
import type { Reads } from "./reads.ts";

/** The slices of one response. The largest slice fits. */
const attachedBytesMax = entryBodyBytesMax;
/** The results of one response with their slices. The rest of the frame is for its other fields. */
const responseBytesMax = frameBytesMax - 64 * kibibyte;
/** What one response may load from disk: small slices can lie in large entries. */
const loadedBytesMax = 4 * entryBodyBytesMax;
/** What an entry takes in the cache besides its body. */
const cachedOverheadBytes = 256;

/** The outcome of a command or the answer to a query, and the slices to which it refers. */
export interface SlicedResult {
  readonly result: Uint8Array | undefined;
  readonly slices: readonly EntrySlice[];
}

export interface SliceReaderOptions {
  readonly reads: Pick<Reads, "readMany">;
  /** The body of an applied data entry that is still in memory. */
  fromWindow(index: number): Uint8Array | undefined;
  readonly cacheBytesMax: number;
}

/** Appends to a program's results the parts of entries to which they refer. See `Application.slicesOf`. */
export class SliceReader {
  private readonly options: SliceReaderOptions;
  /**
   * Copies of the bodies that were last read from disk, oldest first. A committed entry never changes. One leaves as soon
   * as its last slice has been read: buffers that live longer cause full garbage collections, whose cost grows with the state.
   */
  private readonly cache = new Map<number, Uint8Array>();
  private cachedBytes = 0;

  constructor(options: SliceReaderOptions) {
    this.options = options;
  }

  /** @param done is called at once if no entry has to be read from disk. */
  attach(sliced: readonly SlicedResult[], done: (results: (Uint8Array | undefined)[]) => void): void {
    this.read(fitting(sliced), (parts) => {
      let at = 0;
      done(
        sliced.map(({ result, slices }) => {
          const own = parts.slice(at, at + slices.length);
          at += slices.length;
          return result === undefined || own.length === 0 ? result : concatBytes([result, ...own]);
        }),
      );
    });
  }

  /** Reads the slices up to the first one that is not available. */
  private read(slices: readonly EntrySlice[], done: (parts: readonly Uint8Array[]) => void): void {
    const parts: Uint8Array[] = [];
    const loaded = new Map<number, Uint8Array | undefined>();
    let loadedBytes = 0;
    const bodyAt = (index: number): Uint8Array | undefined =>
      loaded.get(index) ?? this.cache.get(index) ?? this.options.fromWindow(index);
    const load = (): void => {
      const wanted = new Set(slices.slice(parts.length).map(({ index }) => index));
      const indexes = [...wanted].filter((index) => !loaded.has(index) && bodyAt(index) === undefined);
      this.options.reads.readMany(indexes, loadedBytesMax - loadedBytes, (bodies) => {
        for (const [at, body] of bodies.entries()) {
          loaded.set(indexes[at] as number, body);
          loadedBytes += body?.length ?? 0;
          if (body !== undefined) this.remember(indexes[at] as number, body);
        }
        next();
      });
    };
    const next = (): void => {
      while (parts.length < slices.length) {
        const { index, offset, length } = slices[parts.length] as EntrySlice;
        const body = bodyAt(index);
        if (body === undefined && !loaded.has(index) && loadedBytes < loadedBytesMax) return load();
        if (body === undefined || offset + length > body.length) break;
        parts.push(body.subarray(offset, offset + length));
        if (offset + length === body.length) this.forget(index);
      }
      done(parts);
    };
    next();
  }

  private remember(index: number, body: Uint8Array): void {
    const { cache } = this;
    if (cache.has(index)) return;
    this.cachedBytes += body.length + cachedOverheadBytes;
    for (const oldest of cache.keys()) {
      if (this.cachedBytes <= this.options.cacheBytesMax) break;
      this.forget(oldest);
    }
    cache.set(index, new Uint8Array(body));
  }

  private forget(index: number): void {
    const body = this.cache.get(index);
    if (body === undefined) return;
    this.cache.delete(index);
    this.cachedBytes -= body.length + cachedOverheadBytes;
  }
}

/** The first slices of a response, as many as it has space for. */
function fitting(sliced: readonly SlicedResult[]): EntrySlice[] {
  const resultBytes = sliced.reduce((bytes, { result }) => bytes + (result?.length ?? 0), 0);
  let freeBytes = Math.min(attachedBytesMax, responseBytesMax - resultBytes);
  const found: EntrySlice[] = [];
  for (const { slices } of sliced)
    for (const slice of slices) {
      freeBytes -= slice.length;
      if (freeBytes < 0) return found;
      found.push(slice);
    }
  return found;
}
