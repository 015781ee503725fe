import { ByteReader, ByteWriter, getU16, getU32, putU32 } from "../../base/bytes.ts";
import { crc32c } from "../../base/crc32c.ts";
import type { LogEnd } from "../../base/entry.ts";
import { LogError } from "../../base/errors.ts";
import { decodeOrCorrupt } from "../decode-or-corrupt.ts";
import { type EntryRange, type IndexRange, indexRange } from "../entry-range.ts";

/**
 * A backfill file, `backfill-FIRST-LAST`, is this header followed by consecutive records, and never changes.
 *
 * | offset | bytes | field |
 * |---|---|---|
 * | 0 | 4 | magic |
 * | 4 | 4 | CRC32C of the rest of the header, seeded with the directory id |
 * | 8 | 2 | version |
 * | 10 | 28 | the log's end before the first record: index, term, chainCrc and pos |
 * | 38 | 28 | the log's end after the last record |
 *
 * The empty file `lost-FIRST-LAST` records that no member had those entries. Releases up to 0.4 ignore both kinds.
 */
export const backfillHeaderBytes = 66;
/** "qlf1". */
const magic = 0x716c6631;
const fileVersion = 1;

export type RangeFileKind = "backfill" | "lost";

export function rangeFileName(kind: RangeFileKind, { before, after }: IndexRange): string {
  return [kind, ...[before.index + 1, after.index].map((index) => String(index).padStart(16, "0"))].join("-");
}

/** @returns undefined if this is not the name of such a file. */
export function rangeInName(kind: RangeFileKind, name: string): IndexRange | undefined {
  const match = /^([a-z]+)-(\d{16})-(\d{16})$/.exec(name);
  return match?.[1] === kind ? indexRange(Number(match[2]), Number(match[3])) : undefined;
}

export function encodeBackfillHeader({ before, after }: EntryRange, directorySeed: number): Uint8Array {
  const writer = new ByteWriter(backfillHeaderBytes).u32(magic).u32(0).u16(fileVersion);
  for (const { index, term, chainCrc, pos } of [before, after])
    writer.index(index).u64(term).u32(chainCrc).u64(pos);
  const bytes = writer.finish();
  putU32(bytes, 4, crc32c(bytes, 8, backfillHeaderBytes, directorySeed));
  return bytes;
}

/**
 * @returns undefined unless the bytes start with a header that this directory wrote.
 * @throws LogError wrong-version if the header has a later format.
 */
export function decodeBackfillHeader(bytes: Uint8Array, directorySeed: number): EntryRange | undefined {
  if (bytes.length < backfillHeaderBytes || getU32(bytes, 0) !== magic) return undefined;
  if (crc32c(bytes, 8, backfillHeaderBytes, directorySeed) !== getU32(bytes, 4)) return undefined;
  const version = getU16(bytes, 8);
  if (version !== fileVersion)
    throw new LogError(
      "wrong-version",
      `a backfill file has format version ${version}; this build reads ${fileVersion}`,
    );
  const reader = new ByteReader(bytes, 10);
  const readEnd = (): LogEnd => ({
    index: reader.index(),
    term: reader.u64(),
    chainCrc: reader.u32(),
    pos: reader.u64(),
  });
  return decodeOrCorrupt("a backfill file", () => ({ before: readEnd(), after: readEnd() }));
}
