import type { Entry, LogEnd, TermRun } from "../../base/entry.ts";
import type { Task } from "../../base/task.ts";
import { type CorruptRange, CorruptRanges, type LocatedBatch } from "../corruption.ts";
import { batchBytes } from "../format/batch.ts";
import {
  alignUp,
  batchHeaderBytes,
  type FilePosition,
  positionOf,
  segmentHeaderBytes,
  toFilePosition,
} from "../format/format.ts";
import { recoveryStart, type SegmentManifest } from "../format/manifest.ts";
import { latestSyncMarker, type MetaRecord, type SyncMarker } from "../format/meta.ts";
import type { LogFiles, LogStart } from "../log-files.ts";
import { type LogVisitor, LogWalk } from "../log-walk.ts";
import type { Anchor } from "../scanner.ts";
import { SparseIndex } from "../sparse-index.ts";
import { type TruncationPoint, truncationWithin } from "../truncate.ts";
import { type ProgressListener, ReadProgress } from "./read-progress.ts";
import type { Replay } from "./replay.ts";

/** The result of scanning the segments. The scan modifies nothing. */
export interface Scan {
  readonly end: LogEnd;
  /** The position of the next batch, after any truncation. */
  readonly filePosition: FilePosition;
  /** The truncation needed before appending; undefined if only zeros follow the end. */
  readonly truncation: TruncationPoint | undefined;
  /** Segments that have non-zero bytes after the log's end. */
  readonly dirty: ReadonlyMap<number, number>;
  readonly terms: TermRun[];
  readonly index: SparseIndex;
  readonly corruptRanges: CorruptRanges;
  /** The highest position that is proven to be synced. */
  readonly proven: number;
  /** Segments whose header is lost or was never written, with the log's end before them. */
  readonly headerless: ReadonlyMap<number, LogEnd>;
  readonly tornBytes: number;
  /** The last batch whose header precedes the last truncation point, which is at its end or inside it. */
  readonly batchBeforeTruncation: LocatedBatch | undefined;
  /**
   * In the last segment, the offset after every byte that may belong to a batch. A file that ends earlier may
   * have lost data.
   */
  readonly used: number;
}

/** Collects the store's in-memory state during a scan of the log. */
class ScanCollector implements LogVisitor {
  readonly terms: TermRun[] = [];
  readonly index: SparseIndex;
  readonly corruptRanges: CorruptRanges = new CorruptRanges();
  readonly headerless: Map<number, LogEnd> = new Map<number, LogEnd>();
  proven: number;
  batchBeforeTruncation: LocatedBatch | undefined;
  walk: LogWalk | undefined;
  private readonly segmentStarts: Map<number, LogEnd>;
  private readonly truncation: number;
  private readonly replay: Replay | undefined;
  private readonly progress: ReadProgress | undefined;
  /** Always index the next batch: a read that starts before the corruption cannot reach it directly. */
  private afterCorruption = false;

  /**
   * @param proven the position of the last truncation or of a later sync marker. Everything before it was
   * synced.
   */
  constructor(
    segmentStarts: Map<number, LogEnd>,
    truncation: number,
    proven: number,
    indexIntervalBytes: number,
    { replay, progress }: Pick<ScanOptions, "replay"> & { readonly progress: ReadProgress | undefined },
  ) {
    this.segmentStarts = segmentStarts;
    this.truncation = truncation;
    this.replay = replay;
    this.progress = progress;
    this.proven = proven;
    this.index = new SparseIndex(indexIntervalBytes);
  }

  /** Loads the manifest instead of reading the segments that it describes. */
  loadManifest({ segments, terms, batches }: SegmentManifest, { filePosition, end }: LogStart): void {
    for (const { number, begin } of segments)
      if (number > filePosition.segment) this.segmentStarts.set(number, begin);
    const front = end.index + 1;
    for (const [i, { firstIndex, term }] of terms.entries())
      if ((terms[i + 1]?.firstIndex ?? Number.POSITIVE_INFINITY) > front)
        this.noteTerm(Math.max(firstIndex, front), term);
    const first = positionOf(filePosition.segment, 0);
    for (const { firstIndex, position } of batches)
      if (position > first) this.index.add(firstIndex, position);
  }

  batch(batch: LocatedBatch): void {
    const { filePosition, header } = batch;
    this.progress?.at(filePosition);
    const position = positionOf(filePosition.segment, filePosition.offset);
    this.prove(header.syncedPosition);
    if (position < this.truncation) this.batchBeforeTruncation = batch;
    if (header.count === 0) return;
    this.index.add(header.previous.index + 1, position, this.afterCorruption);
    this.afterCorruption = false;
  }

  *segment(number: number, end: LogEnd): Task<void> {
    const walk = this.walk as LogWalk;
    if (walk.filePosition.offset === segmentHeaderBytes) this.segmentStarts.set(number, end);
    const header = yield* walk.scanner.segmentHeader(number);
    if (header === undefined) this.headerless.set(number, end);
    else this.prove(header.syncedPosition);
  }

  resumed(anchor: Anchor): void {
    this.prove(anchor.syncedPosition);
  }

  entry(entry: Entry): boolean {
    this.noteTerm(entry.index, entry.term);
    this.replay?.read(entry);
    return true;
  }

  corruption(corruption: CorruptRange): boolean {
    this.corruptRanges.add(corruption);
    const { before, after } = corruption;
    // In a corrupt range only bounds of the terms are known, except for the last record.
    const firstIndex = before.index + 1;
    if (after.index > firstIndex && after.term > before.term)
      this.terms.push({ firstIndex, term: before.term, termMax: after.term });
    // At the start of a trimmed log, there is no run for this term yet.
    else if (after.index > firstIndex) this.noteTerm(firstIndex, before.term);
    this.noteTerm(after.index, after.term);
    this.afterCorruption = true;
    return true;
  }

  private noteTerm(index: number, term: number): void {
    if (this.terms[this.terms.length - 1]?.term !== term) this.terms.push({ firstIndex: index, term });
  }

  private prove(position: number): void {
    if (position > this.proven) this.proven = position;
  }
}

/** Options for the recovery scan. */
export interface ScanOptions {
  readonly replay?: Replay | undefined;
  /** Describes the segments to skip. */
  readonly manifest?: SegmentManifest | undefined;
  /** Called after each batch. */
  readonly progress?: ProgressListener | undefined;
}

/**
 * Scans the log from its start, or from the end of the manifest. Memory use is bounded by one read plus the
 * index.
 */
export function* scanLog(
  files: LogFiles,
  known: Pick<MetaRecord, "lastTruncation" | "mark" | "committed">,
  limits: { readonly readBytesMax: number; readonly indexIntervalBytes: number },
  { replay, manifest, progress: onProgress }: ScanOptions = {},
): Task<Scan> {
  const { lastTruncation: truncation } = known;
  const last = latestSyncMarker(known);
  const truncationPosition = positionOf(truncation.filePosition.segment, truncation.filePosition.offset);
  const proven = Math.max(last?.position ?? 0, truncationPosition);
  const start = recoveryStart(files, manifest);
  const progress = onProgress && new ReadProgress(files, start.filePosition, onProgress);
  const by = { replay, progress };
  const collector = new ScanCollector(
    files.segmentStarts,
    truncationPosition,
    proven,
    limits.indexIntervalBytes,
    by,
  );
  if (manifest !== undefined) collector.loadManifest(manifest, files.start);
  const synced = last && { upTo: anchorOf(last), isEnd: false };
  const walk = new LogWalk(files, truncation, limits.readBytesMax, start, collector, synced);
  collector.walk = walk;
  yield* collector.segment(start.filePosition.segment, start.end);
  yield* walk.run();
  const point = truncationPoint(files, walk);
  const { dirty, stale } = walk.leftovers;
  const { terms, index, corruptRanges, headerless, batchBeforeTruncation } = collector;
  return {
    end: walk.end,
    filePosition: point === undefined ? walk.filePosition : nextFrameAfter(point),
    truncation: point,
    dirty,
    terms,
    index,
    corruptRanges,
    proven: collector.proven,
    headerless,
    batchBeforeTruncation,
    tornBytes: point === undefined || stale ? 0 : tornBytes(files, walk, { point, dirty }),
    used: usedBytes(files, walk),
  };
}

function anchorOf({ position, previous }: SyncMarker): Anchor {
  return { filePosition: toFilePosition(position), previous, syncedPosition: position };
}

function nextFrameAfter(point: TruncationPoint): FilePosition {
  return { segment: point.filePosition.segment, offset: alignUp(point.filePosition.offset) };
}

function truncationPoint(files: LogFiles, walk: LogWalk): TruncationPoint | undefined {
  const { clip, filePosition, end } = walk;
  const dirty = walk.leftovers.dirty.get(filePosition.segment) ?? 0;
  if (clip !== undefined && (clip.torn || alignUp(clip.offset) === filePosition.offset)) {
    const batchEnd = Math.min(
      files.get(clip.filePosition.segment).size,
      clip.filePosition.offset + batchBytes(clip.header),
    );
    return truncationWithin(clip, clip.offset, end, Math.max(dirty, batchEnd));
  }
  if (walk.leftovers.dirty.size === 0) return undefined;
  return { filePosition, batch: undefined, end, dirtyTo: dirty };
}

/**
 * A trimmed log recycles segment files, so old data may follow its end. Only a batch with a valid header is
 * known to belong to this log.
 */
function recyclesSegments({ start }: LogFiles): boolean {
  return start.filePosition.segment > 0;
}

function usedBytes(files: LogFiles, { filePosition, clip, leftovers }: LogWalk): number {
  const clipped =
    clip?.filePosition.segment === filePosition.segment
      ? clip.filePosition.offset + batchBytes(clip.header)
      : 0;
  if (recyclesSegments(files)) return Math.max(filePosition.offset + batchHeaderBytes, clipped);
  return Math.max(filePosition.offset, clipped, alignUp(leftovers.dirty.get(filePosition.segment) ?? 0));
}

function tornBytes(
  files: LogFiles,
  { clip }: LogWalk,
  { point, dirty }: { readonly point: TruncationPoint; readonly dirty: ReadonlyMap<number, number> },
): number {
  if (recyclesSegments(files))
    return clip?.torn === true ? clip.filePosition.offset + batchBytes(clip.header) - clip.offset : 0;
  let bytes = Math.max(0, point.dirtyTo - point.filePosition.offset);
  for (const [segment, to] of dirty) if (segment > point.filePosition.segment) bytes += to;
  return bytes;
}
