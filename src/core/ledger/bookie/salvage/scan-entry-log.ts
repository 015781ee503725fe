import { getU32 } from "../../../base/bytes.ts";
import { crc32c } from "../../../base/crc32c.ts";
import { type EntryHead, entryHeadBytes, entryHeadOf, getInteger } from "../../protocol/entry.ts";
import { indexRowBytes, recordHeadBytes } from "../store/entry-log.ts";

export interface FoundEntry extends EntryHead {
  readonly offset: number;
  readonly entry: Uint8Array;
  readonly checksum: number;
}

/**
 * Finds the intact entries of an entry log without its table, in the order of the file.
 *
 * A payload can contain bytes that look like a record, so a valid checksum is not enough. A record counts only if
 * it starts the file, follows another one, or is the target of an index row.
 */
export function scanEntryLog(bytes: Uint8Array): readonly FoundEntry[] {
  const found = new Map<number, FoundEntry>();
  /** @returns the end of the run of records that starts here. */
  const walk = (from: number): number => {
    let at = from;
    while (!found.has(at)) {
      const record = recordAt(bytes, at);
      if (record === undefined) break;
      found.set(at, record);
      at += recordHeadBytes + record.entry.length;
    }
    return at;
  };
  for (let row = walk(0); row + indexRowBytes <= bytes.length; row++) {
    if (getU32(bytes, row + 8) !== 0) continue;
    const [offset, length] = [getU32(bytes, row + 12), getU32(bytes, row + 16)];
    if (length < entryHeadBytes || offset + recordHeadBytes + length > row) continue;
    const isTarget =
      getU32(bytes, offset) === length &&
      getInteger(bytes, offset + recordHeadBytes + 8) === getInteger(bytes, row);
    if (isTarget) walk(offset);
  }
  return [...found.values()].sort((a, b) => a.offset - b.offset);
}

function recordAt(bytes: Uint8Array, offset: number): FoundEntry | undefined {
  const start = offset + recordHeadBytes;
  if (start > bytes.length) return undefined;
  const [length, checksum] = [getU32(bytes, offset), getU32(bytes, offset + 4)];
  if (start + length > bytes.length) return undefined;
  const entry = bytes.subarray(start, start + length);
  const head = entryHeadOf(entry);
  return head !== undefined && crc32c(entry) === checksum ? { ...head, offset, entry, checksum } : undefined;
}
