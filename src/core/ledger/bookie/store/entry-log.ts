import { ByteReader, getU32, getU64 } from "../../../base/bytes.ts";
import { crc32c } from "../../../base/crc32c.ts";
import { LogError } from "../../../base/errors.ts";
import { type Task, wait } from "../../../base/task.ts";
import { DiskFault, type DiskFile } from "../../../io/disk.ts";
import { isSealed } from "../../../io/small-file.ts";
import { getBigint, getInteger } from "../../protocol/entry.ts";
import { type CorruptData, type Finding, PartFindings } from "./findings.ts";
import { getId } from "./ledger-state.ts";
import type { EntryCache } from "./read-cache.ts";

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

/** Data counts as corrupt after this many failed reads, so that a transient error does not start a repair. */
const readsMax = 3;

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

/** An open entry log file. */
export interface EntryLogFile {
  readonly file: DiskFile;
  readonly parts: Map<bigint, EntryLogPart>;
  readonly bytes: number;
}

/** Where an entry log is, and where it reports corruption. */
export interface EntryLogHome {
  readonly directory: string;
  report(data: CorruptData): Finding;
}

/** The result of reading and checking a range. `bytes` is undefined if the disk cannot read it. */
export type Checked =
  | { readonly isIntact: true; readonly bytes: Uint8Array }
  | { readonly isIntact: false; readonly bytes: Uint8Array | undefined };

export function isEntryLogName(name: string): boolean {
  return /^entries-\d{10,}$/.test(name);
}

/** Undefined if this is not the name of an entry log. */
export function entryLogNumber(name: string): number | undefined {
  return isEntryLogName(name) ? Number(name.slice("entries-".length)) : undefined;
}

export function entryLogName(number: number): string {
  return `entries-${number.toString().padStart(10, "0")}`;
}

/**
 * @throws LogError damaged if the file is incomplete or corrupt. It was intact when the checkpoint listed it.
 */
export function* readEntryLog(number: number, file: DiskFile, home: EntryLogHome): Task<EntryLog> {
  return new EntryLog(number, yield* readTable(number, file), home);
}

/** @throws LogError damaged, wrong-version. */
export function* readTable(number: number, file: DiskFile): Task<EntryLogFile> {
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
  return { file, parts: isV1 ? withEstimatedSizes(parts, size) : parts, bytes: size };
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

/** A corrupt copy fails reads until repair has resolved it. From then on it counts as absent. */
export class EntryLog {
  readonly number: number;
  readonly bytes: number;
  /** Bytes that belong to ledgers that have not been deleted. */
  liveBytes = 0;
  isClosed = false;
  private readonly home: EntryLogHome;
  private readonly file: DiskFile;
  private readonly parts: Map<bigint, EntryLogPart>;
  private readonly findings = new Map<bigint, PartFindings>();
  private isFooterCorrupt = false;
  private readers = 0;
  private onReleased: (() => void) | undefined;

  constructor(number: number, { file, parts, bytes }: EntryLogFile, home: EntryLogHome) {
    this.number = number;
    this.home = home;
    this.file = file;
    this.parts = parts;
    this.bytes = bytes;
    for (const part of parts.values()) this.liveBytes += part.bytes;
  }

  get directory(): string {
    return this.home.directory;
  }

  get path(): string {
    return `${this.directory}/${entryLogName(this.number)}`;
  }

  get ledgers(): Iterable<bigint> {
    return this.parts.keys();
  }

  get isEmpty(): boolean {
    return this.parts.size === 0;
  }

  get hasCorruption(): boolean {
    return this.isFooterCorrupt || this.findings.size > 0;
  }

  /** Compaction must wait for a repair, because it could not preserve the evidence that entries are missing. */
  get isPinned(): boolean {
    for (const { immovable } of this.findings.values()) if (immovable?.isResolved === false) return true;
    return false;
  }

  /** Whether compaction would remove corrupt data. */
  get needsRewrite(): boolean {
    for (const { index, records } of this.findings.values()) {
      const [oldest] = records.values();
      if (index?.isResolved === true || oldest?.isResolved === true) return true;
    }
    return this.isFooterCorrupt;
  }

  forget(ledgerId: bigint): void {
    this.liveBytes -= this.parts.get(ledgerId)?.bytes ?? 0;
    this.parts.delete(ledgerId);
    this.findings.delete(ledgerId);
  }

  mayHold(ledgerId: bigint, entryId: number): boolean {
    const part = this.parts.get(ledgerId);
    return part !== undefined && entryId >= part.first && entryId <= part.last;
  }

  /** Undefined unless the entry's record is known to be corrupt. */
  findingOf(ledgerId: bigint, entryId: number): Finding | undefined {
    return this.findings.get(ledgerId)?.records.get(entryId);
  }

  /** Compaction has copied a corrupt record to this log. */
  inherit(ledgerId: bigint, entryId: number, finding: Finding): void {
    this.findingsOf(ledgerId).records.set(entryId, finding);
  }

  /**
   * @returns undefined if the entry is not in this log.
   * @throws LogError damaged if it may be here but is corrupt. It must not be mistaken for an entry that was
   * never written.
   */
  *read(ledgerId: bigint, entryId: number, cache: EntryCache): Task<Uint8Array | undefined> {
    const part = this.parts.get(ledgerId);
    if (part === undefined || entryId < part.first || entryId > part.last) return undefined;
    const { number, file } = this;
    const known = this.findings.get(ledgerId);
    if (known?.index?.isResolved === true || known?.records.get(entryId)?.isResolved === true)
      return undefined;
    const cachedIndex =
      known?.index === undefined
        ? yield* unlessUnreadable(
            cache.readValidated(number, file, part.indexOffset, indexBytes(part), isSealed),
          )
        : undefined;
    const index = cachedIndex ?? (yield* this.checkIndex(ledgerId, part));
    if (index === undefined) throw this.corruptionError(ledgerId, entryId);
    const row = rowOf(index, part.count, entryId);
    if (row === undefined) return undefined;
    if (this.findingOf(ledgerId, entryId) === undefined) {
      const cached = yield* unlessUnreadable(
        cache.read(number, file, row.offset, recordHeadBytes + row.length),
      );
      if (cached !== undefined && isRecordOf(cached, ledgerId, row)) return cached.subarray(recordHeadBytes);
    }
    const record = yield* this.checkRecord(ledgerId, row);
    if (!record.isIntact) throw this.corruptionError(ledgerId, entryId);
    return record.bytes.subarray(recordHeadBytes);
  }

  /**
   * The locations of a ledger's entries, in order, except the corrupt ones that are resolved.
   * @returns undefined if the index is corrupt and unresolved.
   */
  *locations(ledgerId: bigint): Task<readonly EntryLocation[] | undefined> {
    const part = this.parts.get(ledgerId);
    if (part === undefined || this.findings.get(ledgerId)?.index?.isResolved === true) return [];
    const index = yield* this.checkIndex(ledgerId, part);
    if (index === undefined) return undefined;
    const all = Array.from({ length: part.count }, (_, row) => locationAt(index, row * indexRowBytes));
    const records = this.findings.get(ledgerId)?.records;
    return records === undefined
      ? all
      : all.filter(({ entryId }) => records.get(entryId)?.isResolved !== true);
  }

  /** Reads without the cache. @returns undefined if the disk fails to. */
  readAt(offset: number, length: number): Task<Uint8Array | undefined> {
    return unlessUnreadable(wait<Uint8Array>((done) => this.file.read(offset, length, done)));
  }

  // ---- Checks: each reads from the disk, reports new corruption, and withdraws a finding that no longer holds

  private *check(offset: number, length: number, isValid: (bytes: Uint8Array) => boolean): Task<Checked> {
    let last: Uint8Array | undefined;
    for (let n = 0; n < readsMax; n++) {
      const bytes = yield* this.readAt(offset, length);
      if (bytes?.length === length && isValid(bytes)) return { isIntact: true, bytes };
      last = bytes ?? last;
    }
    return { isIntact: false, bytes: last?.length === length ? last : undefined };
  }

  private *checkIndex(ledgerId: bigint, part: EntryLogPart): Task<Uint8Array | undefined> {
    const { isIntact, bytes } = yield* this.check(part.indexOffset, indexBytes(part), isSealed);
    const known = this.findings.get(ledgerId);
    if (isIntact && known?.index?.isResolved === false) known.index = undefined;
    if (isIntact) return bytes;
    if (known?.index !== undefined || !this.parts.has(ledgerId)) return undefined;
    const entries = { ledgerId, firstEntryId: part.first, lastEntryId: part.last };
    const findings = this.findingsOf(ledgerId);
    const isUnreadable = bytes === undefined;
    findings.index = this.home.report({ part: "index", path: this.path, isUnreadable, ...entries });
    findings.immovable = findings.index;
    return undefined;
  }

  /** @returns the record, with its header. */
  *checkRecord(ledgerId: bigint, location: EntryLocation): Task<Checked> {
    const { entryId, offset, length } = location;
    const isValid = (bytes: Uint8Array): boolean => isRecordOf(bytes, ledgerId, location);
    const checked = yield* this.check(offset, recordHeadBytes + length, isValid);
    let finding = this.findingOf(ledgerId, entryId);
    if (checked.isIntact && finding?.isResolved === false)
      this.findings.get(ledgerId)?.records.delete(entryId);
    if (checked.isIntact || !this.parts.has(ledgerId)) return checked;
    const isUnreadable = checked.bytes === undefined;
    const entries = { ledgerId, firstEntryId: entryId, lastEntryId: entryId };
    finding ??= this.home.report({ part: "record", path: this.path, isUnreadable, ...entries });
    const findings = this.findingsOf(ledgerId);
    findings.records.set(entryId, finding);
    if (isUnreadable && !finding.isResolved) findings.immovable = finding;
    return checked;
  }

  /** Checks the footer and the table, which the next start will need. */
  *checkFooter(): Task<void> {
    let isUnreadable = true;
    for (let n = 0; n < readsMax && !this.isFooterCorrupt; n++)
      try {
        if ((yield* unlessUnreadable(readTable(this.number, this.file)))?.bytes === this.bytes) return;
      } catch (error) {
        if (!(error instanceof LogError)) throw error;
        isUnreadable = false;
      }
    if (!this.isFooterCorrupt) this.home.report({ part: "footer", path: this.path, isUnreadable });
    this.isFooterCorrupt = true;
  }

  private findingsOf(ledgerId: bigint): PartFindings {
    return this.findings.getOrInsertComputed(ledgerId, () => new PartFindings());
  }

  private corruptionError(ledgerId: bigint, entryId: number): LogError {
    const text = `entry ${entryId} of ledger ${ledgerId} is corrupt in ${entryLogName(this.number)}`;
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
    this.isClosed = true;
    if (this.readers > 0)
      yield* wait<void>((done) => {
        this.onReleased = () => done(undefined, undefined);
      });
    yield* wait<void>((done) => this.file.close(done));
  }
}

/** @returns undefined after an I/O error. */
export function* unlessUnreadable<T>(read: Task<T>): Task<T | undefined> {
  try {
    return yield* read;
  } catch (error) {
    if (error instanceof DiskFault && error.code === "io") return undefined;
    throw error;
  }
}

/** Compares the ids too, because a misdirected write leaves a record with a valid checksum. */
export function isRecordOf(
  record: Uint8Array,
  ledgerId: bigint,
  { entryId, length }: EntryLocation,
): boolean {
  return (
    record.length === recordHeadBytes + length &&
    getU32(record, 0) === length &&
    getBigint(record, recordHeadBytes) === ledgerId &&
    getInteger(record, recordHeadBytes + 8) === entryId &&
    crc32c(record, recordHeadBytes) === getU32(record, 4)
  );
}

function indexBytes({ count }: EntryLogPart): number {
  return count * indexRowBytes + 4;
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
