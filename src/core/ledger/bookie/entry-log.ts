import { ByteReader, getU32, getU64 } from "../../base/bytes.ts";
import { crc32c } from "../../base/crc32c.ts";
import { LogError } from "../../base/errors.ts";
import type { Task } from "../../base/task.ts";
import { wait } from "../../base/task.ts";
import type { DiskFile } from "../../io/disk.ts";
import { getId } from "./ledger-state.ts";
import type { ReadCache } from "./read-cache.ts";

/**
 * An entry log holds entries of many ledgers, sorted by ledger and entry id, then an index for each ledger,
 * then a table of the ledgers. It is immutable. It is deleted once all of its ledgers are deleted, or
 * compaction has copied its live entries.
 *
 * ```
 * records   length 4 | crc 4 | entry
 * indexes   for each ledger, for each entry: id 8 | offset 8 | length 4; then crc 4
 * table     for each ledger: id 8 | index offset 8 | entries 4 | first id 8 | last id 8 | size 8
 * footer    offset of the table 8 | ledgers 4 | crc of the table 4 | magic 4 | crc of the footer 4
 * ```
 *
 * All checksums are CRC32C. Only the table is kept in memory. In version 1, "QLE1", table rows lack the size.
 */
export const recordHeadBytes = 8;
export const indexRowBytes = 20;
export const tableRowBytes = 44;
export const footerBytes = 24;
/** "QLE2" */
export const magic = 0x51_4c_45_32;
const magicV1 = 0x51_4c_45_31;
const tableRowBytesV1 = 36;

/** One ledger's part of an entry log. */
export interface EntryLogPart {
  readonly indexOffset: number;
  readonly count: number;
  readonly first: number;
  readonly last: number;
  /** Size of the ledger's records, index and table row. */
  readonly bytes: number;
}

/** The location of an entry in an entry log. */
export interface EntryLocation {
  readonly entryId: number;
  readonly offset: number;
  readonly length: number;
}

export function isEntryLogName(name: string): boolean {
  return /^entries-\d{10,}$/.test(name);
}

export function entryLogName(number: number): string {
  return `entries-${number.toString().padStart(10, "0")}`;
}

/**
 * @throws LogError damaged if the file is incomplete or corrupt. It was intact when the checkpoint listed it.
 */
export function* readEntryLog(number: number, file: DiskFile): Task<EntryLog> {
  const corruptionError = (what: string): LogError =>
    new LogError("damaged", `${entryLogName(number)}: ${what}`, { retry: "never" });
  const size = yield* wait<number>((done) => file.size(done));
  if (size < footerBytes) throw corruptionError("the file is truncated");
  const footer = yield* wait<Uint8Array>((done) => file.read(size - footerBytes, footerBytes, done));
  if (getU32(footer, 20) !== crc32c(footer, 0, 20))
    throw corruptionError("its footer does not match its checksum");
  const isV1 = getU32(footer, 16) === magicV1;
  if (!isV1 && getU32(footer, 16) !== magic)
    throw new LogError("wrong-version", `${entryLogName(number)} was written by a newer version`, {
      retry: "never",
    });
  const rowBytes = isV1 ? tableRowBytesV1 : tableRowBytes;
  const tableOffset = getU64(footer, 0);
  const ledgers = getU32(footer, 8);
  const table = yield* wait<Uint8Array>((done) => file.read(tableOffset, ledgers * rowBytes, done));
  if (table.length !== ledgers * rowBytes || crc32c(table) !== getU32(footer, 12))
    throw corruptionError("its table does not match its checksum");
  const parts = new Map<bigint, EntryLogPart>();
  const r = new ByteReader(table);
  for (let n = 0; n < ledgers; n++) {
    const id = getId(r);
    const row = { indexOffset: r.u64(), count: r.u32(), first: r.u64(), last: r.u64() };
    parts.set(id, { ...row, bytes: isV1 ? 0 : r.u64() });
  }
  return new EntryLog(number, { file, parts: isV1 ? withEstimatedSizes(parts, size) : parts, bytes: size });
}

/**
 * Estimates each ledger's size from its entry count, because version 1 does not record it. Only compaction
 * uses the sizes.
 */
function withEstimatedSizes(
  parts: ReadonlyMap<bigint, EntryLogPart>,
  size: number,
): Map<bigint, EntryLogPart> {
  let entries = 0;
  for (const { count } of parts.values()) entries += count;
  const bytesOf = (count: number): number => Math.floor((size * count) / entries);
  return new Map([...parts].map(([id, part]) => [id, { ...part, bytes: bytesOf(part.count) }]));
}

export class EntryLog {
  readonly number: number;
  readonly bytes: number;
  /** Bytes that belong to ledgers that have not been deleted. */
  liveBytes = 0;
  /** A read from this log has failed. */
  isCorrupt = false;
  private readonly file: DiskFile;
  private readonly parts: Map<bigint, EntryLogPart>;
  private readers = 0;
  private onReleased: (() => void) | undefined;

  constructor(
    number: number,
    {
      file,
      parts,
      bytes,
    }: { readonly file: DiskFile; readonly parts: Map<bigint, EntryLogPart>; readonly bytes: number },
  ) {
    this.number = number;
    this.file = file;
    this.parts = parts;
    this.bytes = bytes;
    for (const part of parts.values()) this.liveBytes += part.bytes;
  }

  get ledgers(): Iterable<bigint> {
    return this.parts.keys();
  }

  get isEmpty(): boolean {
    return this.parts.size === 0;
  }

  forget(ledgerId: bigint): void {
    this.liveBytes -= this.parts.get(ledgerId)?.bytes ?? 0;
    this.parts.delete(ledgerId);
  }

  mayHold(ledgerId: bigint, entryId: number): boolean {
    const part = this.parts.get(ledgerId);
    return part !== undefined && entryId >= part.first && entryId <= part.last;
  }

  /**
   * @returns undefined if the entry is not in this log.
   * @throws LogError damaged if it is here but unreadable. It must not be mistaken for an entry that was
   * never written.
   */
  *read(ledgerId: bigint, entryId: number, cache: ReadCache): Task<Uint8Array | undefined> {
    const part = this.parts.get(ledgerId);
    if (part === undefined || entryId < part.first || entryId > part.last) return undefined;
    const index = yield* cache.readValidated(
      this.number,
      this.file,
      part.indexOffset,
      indexBytes(part),
      hasValidChecksum,
    );
    if (index === undefined) throw this.corruptionError(ledgerId, entryId);
    const row = rowOf(index, part.count, entryId);
    if (row === undefined) return undefined;
    const record = yield* cache.read(this.number, this.file, row.offset, recordHeadBytes + row.length);
    return this.entryOf(record, ledgerId, row);
  }

  /**
   * The locations of all entries of a ledger, in order. @throws LogError damaged if the index is unreadable.
   */
  *locations(ledgerId: bigint): Task<readonly EntryLocation[]> {
    const part = this.parts.get(ledgerId);
    if (part === undefined) return [];
    const index = yield* this.readAt(part.indexOffset, indexBytes(part));
    if (index.length !== indexBytes(part) || !hasValidChecksum(index))
      throw this.corruptionError(ledgerId, part.first);
    return Array.from({ length: part.count }, (_, row) => locationAt(index, row * indexRowBytes));
  }

  *readAt(offset: number, length: number): Task<Uint8Array> {
    try {
      return yield* wait<Uint8Array>((done) => this.file.read(offset, length, done));
    } catch (error) {
      this.isCorrupt = true;
      throw error;
    }
  }

  /**
   * @param record the record as stored in the file. @throws LogError damaged if its length or checksum is
   * wrong.
   */
  entryOf(record: Uint8Array, ledgerId: bigint, { entryId, length }: EntryLocation): Uint8Array {
    const isComplete = record.length === recordHeadBytes + length && getU32(record, 0) === length;
    if (!isComplete || crc32c(record, recordHeadBytes) !== getU32(record, 4))
      throw this.corruptionError(ledgerId, entryId);
    return record.subarray(recordHeadBytes);
  }

  private corruptionError(ledgerId: bigint, entryId: number): LogError {
    this.isCorrupt = true;
    const text = `entry ${entryId} of ledger ${ledgerId} cannot be read from ${entryLogName(this.number)}`;
    return new LogError("damaged", text);
  }

  /** Keeps the file open until `release`, even if compaction replaces the log. */
  hold(): void {
    this.readers += 1;
  }

  release(): void {
    this.readers -= 1;
    if (this.readers === 0) this.onReleased?.();
  }

  /** Waits for all readers to finish, then closes the file. */
  *close(): Task<void> {
    if (this.readers > 0)
      yield* wait<void>((done) => {
        this.onReleased = () => done(undefined, undefined);
      });
    yield* wait<void>((done) => this.file.close(done));
  }
}

function indexBytes({ count }: EntryLogPart): number {
  return count * indexRowBytes + 4;
}

function hasValidChecksum(index: Uint8Array): boolean {
  const end = index.length - 4;
  return getU32(index, end) === crc32c(index, 0, end);
}

function locationAt(index: Uint8Array, at: number): EntryLocation {
  return { entryId: getU64(index, at), offset: getU64(index, at + 8), length: getU32(index, at + 16) };
}

/** Undefined when the index has no such entry. */
function rowOf(index: Uint8Array, count: number, entryId: number): EntryLocation | undefined {
  let low = 0;
  let high = count - 1;
  while (low <= high) {
    const middle = (low + high) >>> 1;
    const at = middle * indexRowBytes;
    const found = getU64(index, at);
    if (found === entryId) return locationAt(index, at);
    if (found < entryId) low = middle + 1;
    else high = middle - 1;
  }
  return undefined;
}
