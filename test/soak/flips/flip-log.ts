import { getU32 } from "#core/base/bytes";
import {
  type Entry,
  type EntryContent,
  emptyLogEnd,
  encodeEntries,
  recordHeaderBytes,
} from "#core/base/entry";
import { decodeBatchHeader, directorySeed } from "#core/storage/format/batch";
import { alignUp, batchHeaderBytes, positionOf, segmentHeaderBytes } from "#core/storage/format/format";
import { segmentName } from "#core/storage/format/segment";
import type { StoreOptions } from "#core/storage/log-store";
import { endOfAll, identity, smallOptions, TestLog } from "../storage/log-script.ts";
import { MemoryDisk } from "../storage/memory-disk.ts";

export const segmentBytes = 65_536;

export const flipOptions: StoreOptions = {
  ...smallOptions,
  segmentBytes,
  batchBytesMax: 8_192,
  readBytesMax: 8_192,
  indexIntervalBytes: 4_096,
  aheadBytes: 65_536,
};

/** What a byte of the segment belongs to. */
export const regions = [
  "segment header",
  "batch header",
  "record header",
  "body",
  "padding",
  "unproven batch",
  "behind",
] as const;
export type Region = (typeof regions)[number];

/** A log with one segment to modify. */
export interface FlipLog {
  readonly disk: MemoryDisk;
  readonly segmentPath: string;
  readonly entries: readonly Entry[];
  /** Entries before this index are proven to be synced by a later header. */
  readonly proven: number;
  /** The region of each byte of the segment. */
  readonly regionOf: readonly Region[];
}

/** The body lengths of one batch, and optionally their session. */
interface Batch {
  readonly term: number;
  readonly lengths: readonly number[];
  readonly session?: number;
  readonly mark?: boolean;
}

const batches: readonly Batch[] = [
  { term: 1, lengths: [40, 60, 0] },
  { term: 1, lengths: [200], session: 7, mark: true },
  { term: 2, lengths: [1_500] },
  { term: 2, lengths: [1_600, 50], session: 7 },
  { term: 3, lengths: [900, 10, 10], mark: true },
  { term: 3, lengths: [7_000, 5] },
  { term: 3, lengths: [12_000], session: 2 ** 40 },
  { term: 5, lengths: Array.from({ length: 24 }, (_, n) => n * 13), mark: true },
  { term: 5, lengths: [16_000] },
  { term: 6, lengths: [4_096, 512, 511, 513], session: 9, mark: true },
  { term: 6, lengths: [300, 30] },
];

function contentsOf({ lengths, session = 0 }: Batch, salt: number): EntryContent[] {
  return lengths.map((length, n) => {
    const body = new Uint8Array(length);
    for (let at = 0; at < length; at++) body[at] = (at * 7 + n * 31 + salt * 101) & 255;
    return { kind: "data", body, session, sequence: session === 0 ? 0 : n + 1 };
  });
}

/** Batches that fill a segment until not even a small batch fits after them. */
const fillers: readonly Batch[] = [...new Array(53).fill(1_000), 100].map((length) => ({
  term: 1,
  lengths: [length],
}));

/**
 * @param rolled whether another segment follows, whose header proves that this one was synced. Otherwise the
 * last batch has no sync marker and ends the log.
 * @param recycled whether the segment file previously held other records instead of zeros.
 */
export function makeFlipLog(rolled: boolean, recycled = false): FlipLog {
  // The batches are sized for whole segments, and a first segment is whole only if all of it is reserve.
  const created = new TestLog(new MemoryDisk(), { ...flipOptions, reserveBytes: segmentBytes }, identity);
  const disk = created.disk.crashed(() => 0);
  const log = new TestLog(disk, flipOptions, identity);
  const entries: Entry[] = [];
  const append = (batch: Batch): void => {
    const added = encodeEntries(
      endOfAll(entries, emptyLogEnd),
      batch.term,
      contentsOf(batch, entries.length),
    );
    entries.push(...added);
    log.store.append(added);
    disk.run();
    if (batch.mark === true) log.store.markIdle();
    disk.run();
  };
  if (recycled) {
    for (let n = 0; n < 4; n++) for (const batch of fillers) append(batch);
    log.store.trim(2 * fillers.length - 1);
    disk.run();
    for (const batch of fillers) append(batch);
    // Keep the log short, because it is opened for every change.
    log.store.trim(4 * fillers.length - 1);
    disk.run();
  }
  const number = recycled ? 5 : 0;
  const segmentPath = `g0/${segmentName(number)}`;
  for (const batch of batches) append(batch);
  if (rolled) append({ term: 7, lengths: [30_000, 40], mark: true });
  const last = batches[batches.length - 1];
  return {
    disk: disk.crashed(() => 0),
    segmentPath,
    entries,
    proven: rolled ? entries.length : entries.length - (last?.lengths.length ?? 0),
    regionOf: regionsOf(disk.content(segmentPath), number),
  };
}

function regionsOf(content: Uint8Array, number: number): Region[] {
  const all = new Array<Region>(content.length).fill("behind");
  all.fill("segment header", 0, segmentHeaderBytes);
  const seed = directorySeed(identity.directoryId);
  let lastFrame = segmentHeaderBytes;
  let lastStop = segmentHeaderBytes;
  let at = segmentHeaderBytes;
  for (;;) {
    const header = decodeBatchHeader(content, at, seed, positionOf(number, at));
    if (header === undefined) break;
    lastFrame = at;
    all.fill("batch header", at, at + batchHeaderBytes);
    const stop = at + batchHeaderBytes + header.payloadBytes;
    for (let record = at + batchHeaderBytes; record < stop;) {
      const size = getU32(content, record + 4);
      all.fill("record header", record, record + recordHeaderBytes);
      all.fill("body", record + recordHeaderBytes, record + size);
      record += size;
    }
    lastStop = stop;
    all.fill("padding", stop, stop + header.paddingBytes);
    at = alignUp(stop);
  }
  if (all[lastFrame] === "batch header") all.fill("unproven batch", lastFrame, lastStop);
  return all;
}
