import { assert } from "./assert.ts";
import { getU32, getU64, SlabAllocator, setU64 } from "./bytes.ts";
import { crcOf, crcStart, crcUpdate, crcUpdateU32 } from "./crc32c.ts";

/**
 * A log entry and its record: DLedger's 48-byte header (big-endian), the body and, for entries in a session,
 * a 16-byte trailer (session id, sequence). The leader encodes a record once; every follower and disk gets
 * the same bytes.
 *
 * | offset | bytes | field |
 * |---|---|---|
 * | 0 | 4 | magic: 1 data, 2 no-op, 3 configuration, 4 session |
 * | 4 | 4 | size: header, body and trailer |
 * | 8 | 8 | index, from 0 |
 * | 16 | 8 | term |
 * | 24 | 8 | pos: total size of all earlier records, equal on every node |
 * | 32 | 4 | channel, 0 |
 * | 36 | 4 | chainCrc: CRC32C of the previous record's chainCrc, header bytes 0-35 and 40-47 |
 * | 40 | 4 | bodyCrc: CRC32C of body and trailer |
 * | 44 | 4 | body length |
 * | 48 | n | body, then the trailer |
 *
 * A data entry's body is the client's payload. A no-op has no body, or names the log's program.
 * A session entry's body is the leader's
 * session limit, in 4 bytes (`commitlog/session-entry.ts`).
 *
 * Source: DLedger's entry layout. DLedger leaves the CRC fields 0; we fill them in.
 */
export type EntryKind = "data" | "no-op" | "configuration" | "session";

export const recordHeaderBytes = 48;
export const sessionTrailerBytes = 16;
/** The size of a client entry's record, excluding the body. */
export const recordOverheadBytes: number = recordHeaderBytes + sessionTrailerBytes;
/** The maximum body size. Every code path accepts an entry of exactly this size. */
export const entryBodyBytesMax: number = 4 * 1_024 * 1_024;
/** The largest record. */
export const recordBytesMax: number = recordOverheadBytes + entryBodyBytesMax;

const kinds: readonly (EntryKind | undefined)[] = [undefined, "data", "no-op", "configuration", "session"];
const magics: { readonly [kind in EntryKind]: number } = {
  data: 1,
  "no-op": 2,
  configuration: 3,
  session: 4,
};

/** A record in a block of bytes that it may share with adjacent records. Use `bodyOf` to read the body. */
export interface Entry {
  readonly index: number;
  readonly term: number;
  readonly kind: EntryKind;
  /** Total size of all earlier records, in bytes. */
  readonly pos: number;
  /** Record size in bytes. */
  readonly size: number;
  readonly chainCrc: number;
  readonly block: Uint8Array;
  readonly offset: number;
}

/** The state that the next record chains from: the end of a log, or of a prefix of it. */
export interface LogEnd {
  readonly index: number;
  readonly term: number;
  readonly chainCrc: number;
  /** Where the next record begins: pos + size of the last one. */
  readonly pos: number;
}

/** The end of an empty log. */
export const emptyLogEnd: LogEnd = { index: -1, term: 0, chainCrc: 0, pos: 0 };

/**
 * Consecutive entries of one term. Terms are kept in memory as runs, so looking one up needs no disk read.
 */
export interface TermRun {
  readonly firstIndex: number;
  readonly term: number;
  /**
   * Set for corrupt entries, whose terms are unreadable: they are non-decreasing, from `term` to at most
   * this.
   */
  readonly termMax?: number;
}

/** What the proposer supplies. Index, term, pos and checksums follow from the entry's position in the log. */
export interface EntryContent {
  readonly kind: EntryKind;
  readonly body: Uint8Array;
  /** 0 for an entry outside any session. */
  readonly session: number;
  readonly sequence: number;
}

export function endOf(entry: Entry): LogEnd {
  return { index: entry.index, term: entry.term, chainCrc: entry.chainCrc, pos: entry.pos + entry.size };
}

/** A view of the body. Copy it to retain it: the view keeps the whole block alive. */
export function bodyOf(entry: Pick<Entry, "block" | "offset">): Uint8Array {
  const start = entry.offset + recordHeaderBytes;
  return entry.block.subarray(start, start + bodyLengthOf(entry));
}

export function bodyLengthOf(entry: Pick<Entry, "block" | "offset">): number {
  return getU32(entry.block, entry.offset + 44);
}

/** CRC32C of the body and the trailer, if any. */
export function bodyChecksumOf(entry: Pick<Entry, "block" | "offset">): number {
  return getU32(entry.block, entry.offset + 40);
}

/** The session an entry was appended through; 0 for none. */
export function sessionOf(entry: Entry): number {
  return hasTrailer(entry) ? getU64(entry.block, entry.offset + entry.size - sessionTrailerBytes) : 0;
}

/** The entry's sequence within its session; 0 outside one. Sequences start at 1. */
export function sequenceOf(entry: Entry): number {
  return hasTrailer(entry) ? getU64(entry.block, entry.offset + entry.size - 8) : 0;
}

function hasTrailer(entry: Entry): boolean {
  return entry.size === recordHeaderBytes + getU32(entry.block, entry.offset + 44) + sessionTrailerBytes;
}

export function recordBytes(content: EntryContent): number {
  return recordHeaderBytes + content.body.length + (content.session === 0 ? 0 : sessionTrailerBytes);
}

/**
 * Encodes new entries that follow `end`. They go into one block of `space`, after its previous allocation, so
 * that records appended one at a time can be sent as one contiguous buffer.
 */
export function encodeEntries(
  end: LogEnd,
  term: number,
  contents: readonly EntryContent[],
  space: SlabAllocator = new SlabAllocator(0),
): Entry[] {
  let total = 0;
  for (const content of contents) total += recordBytes(content);
  let at = space.take(total);
  const { block, view } = space;
  const entries: Entry[] = [];
  let { index, pos, chainCrc } = end;
  for (const content of contents) {
    const size = recordBytes(content);
    assert(content.body.length <= entryBodyBytesMax, "an entry is within its limit before it is encoded");
    index += 1;
    view.setUint32(at, magics[content.kind]);
    view.setUint32(at + 4, size);
    setU64(view, at + 8, index);
    setU64(view, at + 16, term);
    setU64(view, at + 24, pos);
    block.set(content.body, at + recordHeaderBytes);
    if (content.session !== 0) {
      setU64(view, at + size - 16, content.session);
      setU64(view, at + size - 8, content.sequence);
    }
    view.setUint32(at + 40, bodyCrcOf(block, view, at, size));
    view.setUint32(at + 44, content.body.length);
    chainCrc = chainCrcOf(block, view, at, chainCrc);
    view.setUint32(at + 36, chainCrc);
    entries.push({ index, term, kind: content.kind, pos, size, chainCrc, block, offset: at });
    at += size;
    pos += size;
  }
  return entries;
}

/** A data record of any size for use in memory. It has no chain checksum, so it is never written to a log. */
export function unchainedRecord(at: Pick<Entry, "index" | "term" | "pos">, body: Uint8Array): Entry {
  const size = recordHeaderBytes + body.length;
  const block = new Uint8Array(size);
  const view = new DataView(block.buffer);
  block.set(body, recordHeaderBytes);
  view.setUint32(40, bodyCrcOf(block, view, 0, size));
  view.setUint32(44, body.length);
  return { ...at, kind: "data", size, chainCrc: 0, block, offset: 0 };
}

/**
 * Returns views of the records' bytes without copying. Adjacent records in a block are merged into one part.
 */
export function recordParts(entries: readonly Entry[]): Uint8Array[] {
  const parts: Uint8Array[] = [];
  let block: Uint8Array | undefined;
  let from = 0;
  let to = 0;
  for (const entry of entries) {
    if (entry.block !== block || entry.offset !== to) {
      if (block !== undefined) parts.push(block.subarray(from, to));
      block = entry.block;
      from = entry.offset;
    }
    to = entry.offset + entry.size;
  }
  if (block !== undefined) parts.push(block.subarray(from, to));
  return parts;
}

function bodyCrcOf(block: Uint8Array, view: DataView | undefined, at: number, size: number): number {
  return crcOf(crcUpdate(crcStart, block, at + recordHeaderBytes, at + size, view));
}

function chainCrcOf(block: Uint8Array, view: DataView | undefined, at: number, previous: number): number {
  // The previous chainCrc is hashed as four bytes, so the initial zero of an empty log also affects the
  // result.
  const fields = crcUpdate(crcUpdateU32(crcStart, previous), block, at, at + 36, view);
  return crcOf(crcUpdate(fields, block, at + 40, at + 48, view));
}

/**
 * Why the bytes are not a valid next record. `short` includes a size field that exceeds the available bytes.
 */
export type RecordError = "short" | "magic" | "size" | "order" | "chain" | "body";

/**
 * Decodes the record at `at` as the successor of `end`, checking every field and both checksums.
 * @param view a view of `block`; worthwhile when decoding several of its records.
 * @returns the entry, as a view into `block`, or the reason why it is invalid.
 */
export function decodeEntry(
  block: Uint8Array,
  at: number,
  limit: number,
  end: LogEnd,
  view?: DataView,
): Entry | RecordError {
  if (limit - at < recordHeaderBytes) return "short";
  const kind = kinds[getU32(block, at)];
  if (kind === undefined) return "magic";
  const size = getU32(block, at + 4);
  const bodyLength = getU32(block, at + 44);
  const trailer = size - recordHeaderBytes - bodyLength;
  if (bodyLength > entryBodyBytesMax || (trailer !== 0 && trailer !== sessionTrailerBytes)) return "size";
  if (size > limit - at) return "short";
  const index = getU64(block, at + 8);
  const term = getU64(block, at + 16);
  const pos = getU64(block, at + 24);
  if (index !== end.index + 1 || !(term >= end.term) || pos !== end.pos || getU32(block, at + 32) !== 0)
    return "order";
  const chainCrc = getU32(block, at + 36);
  if (chainCrcOf(block, view, at, end.chainCrc) !== chainCrc) return "chain";
  if (bodyCrcOf(block, view, at, size) !== getU32(block, at + 40)) return "body";
  return { index, term, kind, pos, size, chainCrc, block, offset: at };
}
