import { getU32, getU64, viewOf } from "../base/bytes.ts";
import { decodeEntry, type Entry, endOf, type LogEnd } from "../base/entry.ts";
import { type Task, wait } from "../base/task.ts";
import type { Disk, DiskFile } from "../io/disk.ts";
import type { EntryRange } from "./entry-range.ts";
import { backfillHeaderBytes, decodeBackfillHeader } from "./format/backfill.ts";

/** Consecutive intact entries, at least one. */
export interface EntryRun extends EntryRange {
  readonly entries: readonly Entry[];
}

export function runOf(before: LogEnd, entries: readonly Entry[]): EntryRun {
  return { before, after: endOf(entries.at(-1) as Entry), entries };
}

export interface BackfillSource {
  readonly disk: Disk;
  readonly seed: number;
  /** This much is read and verified in one turn of the event loop. */
  readonly readBytesMax: number;
}

/** @returns the entries that a file should hold; undefined if its header is corrupt. */
export function* readBackfillHeader(
  { disk, seed }: BackfillSource,
  path: string,
): Task<EntryRange | undefined> {
  const file = yield* wait<DiskFile>((done) => disk.open(path, "existing", done));
  try {
    return decodeBackfillHeader(
      yield* wait<Uint8Array>((done) => file.read(0, backfillHeaderBytes, done)),
      seed,
    );
  } finally {
    file.close(() => undefined);
  }
}

/**
 * Reads and verifies the records of a backfill file. A corrupt body costs one entry, and a corrupt record header the
 * rest of the file.
 */
export function* readBackfillRuns(source: BackfillSource, path: string, range: EntryRange): Task<EntryRun[]> {
  const block = new Uint8Array(range.after.pos - range.before.pos);
  const view = viewOf(block);
  const runs: { before: LogEnd; entries: Entry[] }[] = [{ before: range.before, entries: [] }];
  let end = range.before;
  /** @returns false if a record's header is corrupt. */
  const decodeUpTo = (limit: number): boolean => {
    for (;;) {
      const at = end.pos - range.before.pos;
      const entry = decodeEntry(block, at, limit, end, view);
      if (entry === "body") {
        end = endOfHeader(block, at, end);
        runs.push({ before: end, entries: [] });
      } else if (typeof entry === "string") return entry === "short";
      else {
        runs.at(-1)?.entries.push(entry);
        end = endOf(entry);
      }
    }
  };
  const file = yield* wait<DiskFile>((done) => source.disk.open(path, "existing", done));
  try {
    for (let filled = 0; filled < block.length;) {
      const length = Math.min(source.readBytesMax, block.length - filled);
      const bytes = yield* wait<Uint8Array>((done) => file.read(backfillHeaderBytes + filled, length, done));
      block.set(bytes, filled);
      filled += bytes.length;
      if (bytes.length === 0 || !decodeUpTo(filled)) break;
    }
  } finally {
    file.close(() => undefined);
  }
  return runs
    .filter(({ entries }) => entries.length > 0)
    .map(({ before, entries }) => runOf(before, entries));
}

/** The log's end after a record whose header is intact. */
function endOfHeader(block: Uint8Array, at: number, before: LogEnd): LogEnd {
  return {
    index: before.index + 1,
    term: getU64(block, at + 16),
    chainCrc: getU32(block, at + 36),
    pos: before.pos + getU32(block, at + 4),
  };
}
