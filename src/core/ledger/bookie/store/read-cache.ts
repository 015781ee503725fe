import { type Done, type Task, wait } from "../../../base/task.ts";
import { kibibyte } from "../../../base/units.ts";
import type { DiskFile } from "../../../io/disk.ts";

const blockBytes = 64 * kibibyte;

const nothing: Uint8Array = new Uint8Array(0);

interface FileRange {
  readonly file: DiskFile;
  readonly offset: number;
  readonly length: number;
}

/**
 * An LRU cache of pieces of entry logs. Readers scan a ledger sequentially and its entries are contiguous, so
 * caching a block also prefetches the following entries.
 */
export class EntryCache {
  private readonly bytesMax: number;
  private readonly pieces = new Map<string, Uint8Array>();
  private bytes = 0;
  /** Callbacks waiting for a piece that is being read. */
  private readonly loading = new Map<string, Done<Uint8Array | undefined>[]>();

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax;
  }

  private insert(key: string, piece: Uint8Array): void {
    this.drop(key);
    this.pieces.set(key, piece);
    this.bytes += piece.length;
    for (const oldest of this.pieces.keys()) {
      if (this.bytes <= this.bytesMax || oldest === key) break;
      this.drop(oldest);
    }
  }

  private drop(key: string): void {
    this.bytes -= this.pieces.get(key)?.length ?? 0;
    this.pieces.delete(key);
  }

  private find(key: string): Uint8Array | undefined {
    const piece = this.pieces.get(key);
    if (piece === undefined) return undefined;
    this.pieces.delete(key);
    this.pieces.set(key, piece);
    return piece;
  }

  /**
   * Reads a piece and caches it if it is valid. Concurrent requests for the same piece share one disk read.
   */
  private load(
    key: string,
    { file, offset, length }: FileRange,
    isValid: (bytes: Uint8Array) => boolean,
  ): Task<Uint8Array | undefined> {
    return wait<Uint8Array | undefined>((done) => {
      const waiting = this.loading.get(key);
      if (waiting !== undefined) return void waiting.push(done);
      const all = [done];
      this.loading.set(key, all);
      file.read(offset, length, (error, bytes) => {
        this.loading.delete(key);
        const isUsable = error === undefined && isValid(bytes);
        if (isUsable) this.insert(key, bytes);
        for (const notify of all) notify(error, isUsable ? bytes : undefined);
      });
    });
  }

  /**
   * Reads a piece that is cached as a unit. @returns undefined, and caches nothing, if `isValid` rejects it.
   */
  *readValidated(
    log: number,
    file: DiskFile,
    offset: number,
    length: number,
    isValid: (bytes: Uint8Array) => boolean,
  ): Task<Uint8Array | undefined> {
    const key = `${log}/${offset}`;
    const isIntact = (bytes: Uint8Array): boolean => bytes.length === length && isValid(bytes);
    return this.find(key) ?? (yield* this.load(key, { file, offset, length }, isIntact));
  }

  /** Reads a range and caches the surrounding block. Returns fewer bytes only at the end of the file. */
  *read(log: number, file: DiskFile, offset: number, length: number): Task<Uint8Array> {
    const block = Math.floor(offset / blockBytes);
    const from = offset - block * blockBytes;
    if (from + length > blockBytes) return yield* wait<Uint8Array>((done) => file.read(offset, length, done));
    const key = `${log}:${block}`;
    const range = { file, offset: block * blockBytes, length: blockBytes };
    const bytes = this.find(key) ?? (yield* this.load(key, range, () => true));
    return bytes?.subarray(from, from + length) ?? nothing;
  }

  forget(log: number): void {
    for (const key of [...this.pieces.keys()])
      if (key.startsWith(`${log}/`) || key.startsWith(`${log}:`)) this.drop(key);
  }
}
