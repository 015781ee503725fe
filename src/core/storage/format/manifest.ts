import { type ByteReader, ByteWriter } from "../../base/bytes.ts";
import type { LogEnd, TermRun } from "../../base/entry.ts";
import { forEachConcurrently, type Task } from "../../base/task.ts";
import type { LogFiles, LogStart } from "../log-files.ts";
import type { LogWriter } from "../log-writer.ts";
import { continues, Scanner } from "../scanner.ts";
import type { IndexedBatch } from "../sparse-index.ts";
import { readEnd, writeEnd } from "../state-file.ts";
import { positionOf, segmentHeaderBytes, toFilePosition } from "./format.ts";
import type { MetaRecord } from "./meta.ts";

/** Keeps a checkpoint small and quick to write. Reads need these batches only where an offset table is missing. */
const batchesMax = 8_192;

/** A segment as recorded in the manifest. */
interface ManifestSegment {
  readonly number: number;
  readonly bytes: number;
  /** The log's end before its first record. */
  readonly begin: LogEnd;
}

/**
 * What recovery would learn from the full segments, so that it can skip them. When the manifest was created,
 * all their records were synced and committed, and none was known to be corrupt.
 */
export interface SegmentManifest {
  /** In order. The last one is the first that recovery must read. */
  readonly segments: readonly ManifestSegment[];
  readonly terms: readonly TermRun[];
  readonly batches: readonly IndexedBatch[];
}

/** Where recovery starts reading. */
export function recoveryStart(files: LogFiles, manifest: SegmentManifest | undefined): LogStart {
  const last = manifest?.segments.at(-1);
  if (last === undefined) return files.start;
  return { filePosition: { segment: last.number, offset: segmentHeaderBytes }, end: last.begin };
}

/**
 * Builds a manifest up to the last segment that starts within the applied entries.
 * @param terms the term runs of the whole log.
 * @returns undefined if there is nothing to skip, or the log has corruption.
 */
export function manifestOf(
  { files, index, corruptRanges, filePosition }: LogWriter,
  applied: LogEnd,
  terms: readonly TermRun[],
): SegmentManifest | undefined {
  if (corruptRanges.all.length > 0) return undefined;
  // The active segment has a header only once its first batch is written.
  const last = filePosition.offset > segmentHeaderBytes ? filePosition.segment : filePosition.segment - 1;
  const segments: ManifestSegment[] = [];
  for (let number = files.start.filePosition.segment; number <= last; number++) {
    const begin =
      number === files.start.filePosition.segment ? files.start.end : files.segmentStarts.get(number);
    if (begin === undefined) return undefined;
    if (begin.index > applied.index) break;
    segments.push({ number, bytes: files.get(number).size, begin });
  }
  const from = segments.at(-1);
  if (from === undefined || segments.length < 2) return undefined;
  return {
    segments,
    terms: terms.filter(({ firstIndex }) => firstIndex <= from.begin.index),
    batches: index.before(positionOf(from.number, 0), batchesMax),
  };
}

/**
 * Whether the files still match the manifest, judging by their headers and sizes. Any mismatch causes a full
 * scan, which can diagnose it.
 */
export function* matchesManifest(
  files: LogFiles,
  { segments }: SegmentManifest,
  { lastTruncation, repairWrite }: MetaRecord,
): Task<boolean> {
  const first = files.start.filePosition.segment;
  // A repair may have moved records.
  if (repairWrite !== undefined || (segments[0]?.number ?? first + 1) > first) return false;
  const { lastNumber } = files;
  let matches = (segments.at(-1)?.number ?? first) > first;
  yield* forEachConcurrently(segments, files.openWidth, function* ({ number, bytes, begin }) {
    if (number < first || !matches) return;
    const header = yield* new Scanner(files, lastTruncation, segmentHeaderBytes, lastNumber).segmentHeader(
      number,
    );
    if (header === undefined || files.segments.get(number)?.size !== bytes || bytes < header.fileBytes)
      matches = false;
    // The first segment may have been in use already when the log was replaced inside it.
    else if (number > first && !continues(header.previous, begin)) matches = false;
  });
  return matches;
}

export function encodeManifest({ segments, terms, batches }: SegmentManifest): Uint8Array {
  const w = new ByteWriter();
  w.u32(segments.length);
  for (const { number, bytes, begin } of segments) {
    writeEnd(w.u32(number).u32(bytes), begin);
  }
  w.u32(terms.length);
  for (const { firstIndex, term } of terms) w.u64(firstIndex).u64(term);
  w.u32(batches.length);
  for (const { firstIndex, position } of batches) {
    const { segment, offset } = toFilePosition(position);
    w.u64(firstIndex).u32(segment).u32(offset);
  }
  return w.finish();
}

/** @throws RangeError if the bytes are not a manifest. */
export function decodeManifest(r: ByteReader): SegmentManifest {
  const readList = <T>(read: () => T): T[] => {
    const items: T[] = [];
    for (let left = r.u32(); left > 0; left--) items.push(read());
    return items;
  };
  return {
    segments: readList(() => ({
      number: r.u32(),
      bytes: r.u32(),
      begin: readEnd(r),
    })),
    terms: readList(() => ({ firstIndex: r.u64(), term: r.u64() })),
    batches: readList(() => ({ firstIndex: r.u64(), position: positionOf(r.u32(), r.u32()) })),
  };
}
