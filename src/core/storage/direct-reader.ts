import { getU64, viewOf } from "../base/bytes.ts";
import {
  bodyLengthOf,
  decodeEntry,
  type Entry,
  endOf,
  type LogEnd,
  recordHeaderBytes,
} from "../base/entry.ts";
import { LogError } from "../base/errors.ts";
import { type Task, wait } from "../base/task.ts";
import { DiskFault } from "../io/disk.ts";
import { decodeBatchHeader } from "./format/batch.ts";
import { batchHeaderBytes, positionOf } from "./format/format.ts";
import {
  entriesPerPage,
  locationIn,
  type RecordLocation,
  type SegmentBounds,
} from "./format/offset-table.ts";
import { type ReadLimit, type ReadResult, readEntries } from "./log-reader.ts";
import type { LogWriter } from "./log-writer.ts";
import type { OffsetTables } from "./offset-tables.ts";
import { type Chunk, ReadCache } from "./read-cache.ts";

/** For each index, its entry or why it cannot be read. */
export type ReadOutcomes = readonly (Entry | Error)[];

/** Records that are located and verified in one step. This bounds the work per turn of the event loop. */
const stepRecordsMax = 4_096;

/** The entries that a read asks for, and what it does with them. */
interface Selection {
  /** The index of the entry that follows the next by `ahead`; undefined after the last. */
  indexAt(ahead: number): number | undefined;
  bytesLeft(): number;
  /** @returns false to end the read. */
  take(entry: Entry, location: RecordLocation): boolean;
}

/**
 * Reads records at the offsets that their tables give. A table is only a hint: a record counts if it has the
 * expected index, and checksums that link it into the log's chain. In any other case the log is walked, and
 * only the walk decides what is corrupt.
 */
export class DirectReader {
  private readonly writer: LogWriter;
  private readonly readBytesMax: number;
  private readonly onMissing: (segment: number) => void;
  readonly cache: ReadCache;

  /** @param onMissing is called for a segment whose table should be rebuilt. */
  constructor(writer: LogWriter, readBytesMax: number, onMissing: (segment: number) => void) {
    this.writer = writer;
    this.readBytesMax = readBytesMax;
    this.onMissing = onMissing;
    this.cache = new ReadCache(writer.files, readBytesMax);
  }

  /** Like `readEntries`. All entries up to `limit.last` must be on disk. */
  *range(first: number, limit: ReadLimit): Task<ReadResult> {
    const entries: Entry[] = [];
    let before: LogEnd | undefined;
    let bytes = 0;
    let isFull = false;
    const take = (entry: Entry, { previousCrc, startsTerm }: RecordLocation): boolean => {
      if (entries.length === 0 && !startsTerm)
        before = { index: first - 1, term: entry.term, chainCrc: previousCrc, pos: entry.pos };
      const fits = entries.length === 0 || bytes + entry.size <= limit.bytesMax;
      if (fits) entries.push(entry);
      bytes += entry.size;
      isFull = bytes >= limit.bytesMax || entry.index === limit.last;
      return !isFull;
    };
    const indexAt = (ahead: number): number | undefined => {
      const index = first + entries.length + ahead;
      return index <= limit.last ? index : undefined;
    };
    yield* this.read({ indexAt, bytesLeft: () => limit.bytesMax - bytes, take });
    if (isFull) before ??= yield* this.endAt(first - 1);
    if (isFull && before !== undefined) return { before, entries };
    return yield* readEntries(this.writer.view(), first, limit);
  }

  private *endAt(index: number): Task<LogEnd | undefined> {
    const { start } = this.writer.files;
    if (index === start.end.index) return start.end;
    let end: LogEnd | undefined;
    yield* this.read({
      indexAt: (ahead) => (ahead === 0 ? index : undefined),
      bytesLeft: () => 1,
      take: (entry) => {
        end = endOf(entry);
        return false;
      },
    });
    return end;
  }

  /**
   * Reads entries in the order given, at least one, until their bodies reach `bytesMax`.
   * @param last the last entry on disk.
   */
  *many(indexes: readonly number[], bytesMax: number, last: number): Task<ReadOutcomes> {
    const found: (Entry | Error)[] = [];
    let bytes = 0;
    const hasMore = (): boolean => found.length < indexes.length && (found.length === 0 || bytes < bytesMax);
    const take = (outcome: Entry | Error): boolean => {
      found.push(outcome);
      if (!(outcome instanceof Error)) bytes += bodyLengthOf(outcome);
      return hasMore();
    };
    const first = this.writer.files.start.end.index + 1;
    const indexAt = (ahead: number): number | undefined => {
      const index = indexes[found.length + ahead];
      return index !== undefined && index >= first && index <= last ? index : undefined;
    };
    while (hasMore()) {
      try {
        yield* this.read({ indexAt, bytesLeft: () => bytesMax - bytes, take });
        if (hasMore()) yield* this.walk(indexAt, take);
      } catch (error) {
        if (!(error instanceof LogError || error instanceof DiskFault)) throw error;
        take(error);
      }
    }
    return found;
  }

  /** Reads the next entry without a table, and those that follow it closely. */
  private *walk(indexAt: Selection["indexAt"], take: (entry: Entry) => boolean): Task<void> {
    const first = indexAt(0);
    if (first === undefined) throw new LogError("index-below-start", "the entry is not in this node's log");
    let last = first;
    for (let ahead = 1; ahead < stepRecordsMax; ahead++) {
      const next = indexAt(ahead);
      if (next === undefined || next < last || next - last > entriesPerPage) break;
      last = next;
    }
    const { entries } = yield* readEntries(this.writer.view(), first, { last, bytesMax: this.readBytesMax });
    if (entries[0]?.index !== first)
      throw new LogError("unavailable", `entry ${first} cannot be read here now`);
    let entry: Entry | undefined = entries[0];
    while (entry !== undefined && take(entry)) entry = entries[(indexAt(0) ?? -1) - first];
  }

  /** Passes entries to the selection until it ends, or up to the first that needs a walk. */
  private *read(selection: Selection): Task<void> {
    const { tables, files } = this.writer;
    if (tables === undefined) return;
    const syncedTo = (segment: number): number => {
      const { filePosition } = this.writer;
      return segment === filePosition.segment ? filePosition.offset : files.get(segment).size;
    };
    for (let records: RecordLocation[] = []; ;) {
      if (records.length === 0) records = yield* this.locate(tables, selection);
      if (records.length === 0) return;
      const chunks = this.cache.fetch(records, syncedTo);
      for (const chunk of chunks)
        if (chunk.result === undefined) yield* wait<void>((done) => chunk.waiting.push(done));
      if (!this.deliver(tables, records, chunks, selection)) return;
      records = records.slice(chunks.length);
    }
  }

  /** Locates the next records, up to the first that has no table or is known to be corrupt. */
  private *locate(tables: OffsetTables, selection: Selection): Task<RecordLocation[]> {
    const { corruptRanges } = this.writer;
    const records: RecordLocation[] = [];
    let bounds: SegmentBounds | undefined;
    let bytesLeft = Math.min(selection.bytesLeft(), this.readBytesMax);
    do {
      const index = selection.indexAt(records.length);
      if (index === undefined || corruptRanges.at(index) !== undefined) break;
      if (bounds === undefined || index <= bounds.begin.index || index > bounds.end.index)
        bounds = tables.boundsOf(index);
      if (bounds === undefined) break;
      let page = tables.page(bounds, index);
      if (page === undefined && tables.has(bounds.segment)) page = yield* tables.load(bounds, index);
      if (page === undefined) {
        this.onMissing(bounds.segment);
        break;
      }
      const record = locationIn(page, bounds, index);
      records.push(record);
      bytesLeft -= record.to - record.from - recordHeaderBytes;
    } while (bytesLeft > 0 && records.length < stepRecordsMax);
    return records;
  }

  /** @returns whether every record was valid, and the selection wants more. */
  private deliver(
    tables: OffsetTables,
    records: readonly RecordLocation[],
    chunks: readonly Chunk[],
    selection: Selection,
  ): boolean {
    let view: DataView | undefined;
    for (let i = 0; i < chunks.length; i++) {
      const record = records[i] as RecordLocation;
      const chunk = chunks[i] as Chunk;
      const bytes = chunk.result;
      if (!(bytes instanceof Uint8Array)) throw bytes;
      if (chunk !== chunks[i - 1]) view = viewOf(bytes);
      const entry = this.verify(record, bytes, record.from - chunk.from, view);
      if (entry === undefined) {
        // The record is corrupt, or a repair has moved it.
        this.cache.clear();
        tables.discard((segment) => segment === chunk.segment);
        return false;
      }
      if (!selection.take(entry, record)) return false;
    }
    return true;
  }

  private verify(record: RecordLocation, bytes: Uint8Array, at: number, view?: DataView): Entry | undefined {
    const { index, from, to } = record;
    const limit = at + to - from;
    if (limit > bytes.length || to - from < recordHeaderBytes) return undefined;
    // The chained checksum covers the term and `pos`, so the table need not hold them.
    const before = { index: index - 1, term: 0, chainCrc: record.previousCrc, pos: getU64(bytes, at + 24) };
    const entry = decodeEntry(bytes, at, limit, before, view);
    if (typeof entry === "string" || entry.chainCrc !== record.chainCrc) return undefined;
    if (to - from - entry.size < batchHeaderBytes) return entry;
    // The header of the next batch was read too. Corruption is best found while peers have good copies.
    const position = positionOf(record.bounds.segment, to - batchHeaderBytes);
    return decodeBatchHeader(bytes, limit - batchHeaderBytes, this.writer.files.seed, position) && entry;
  }
}
