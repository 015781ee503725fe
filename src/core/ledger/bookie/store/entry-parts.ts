import { concatBytes } from "../../../base/bytes.ts";
import { type Entry, unchainedRecord } from "../../../base/entry.ts";
import { LogError } from "../../../base/errors.ts";
import { mebibyte } from "../../../base/units.ts";

/**
 * An entry that exceeds the size of one journal record is written as consecutive parts. It counts once its last part is durable. A
 * crash can leave the first parts without the rest; that entry was never acknowledged, and replay skips it.
 */
export interface EntryPart {
  readonly offset: number;
  /** Size of the complete entry. */
  readonly entryBytes: number;
  readonly bytes: Uint8Array;
}

export const partBytesMax: number = 2 * mebibyte;

export function partsOf(entry: Uint8Array): readonly EntryPart[] {
  const parts: EntryPart[] = [];
  for (let offset = 0; offset < entry.length; offset += partBytesMax)
    parts.push({ offset, entryBytes: entry.length, bytes: entry.subarray(offset, offset + partBytesMax) });
  return parts;
}

/** The entry as a single record in memory: it begins where its first part begins, and is durable when its last part is. */
export function recordOfParts(entry: Uint8Array, first: Entry, last: Entry): Entry {
  return unchainedRecord({ index: last.index, term: last.term, pos: first.pos }, entry);
}

/** Reassembles entries during replay. */
export class PartJoiner {
  private first: Entry | undefined;
  private pieces: Uint8Array[] = [];
  private bytes = 0;

  /** @returns the entry when this part completes it. @throws LogError damaged when earlier parts are missing. */
  add(part: EntryPart, written: Entry): Entry | undefined {
    if (part.offset === 0) this.reset(written);
    const { first } = this;
    if (first === undefined || part.offset !== this.bytes)
      throw new LogError(
        "damaged",
        `record ${written.index} of the journal continues an entry that is missing`,
      );
    this.pieces.push(part.bytes);
    this.bytes += part.bytes.length;
    if (this.bytes < part.entryBytes) return undefined;
    const record = recordOfParts(concatBytes(this.pieces), first, written);
    this.reset(undefined);
    return record;
  }

  private reset(first: Entry | undefined): void {
    this.first = first;
    this.pieces = [];
    this.bytes = 0;
  }
}
