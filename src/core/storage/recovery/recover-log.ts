import type { LogEnd } from "../../base/entry.ts";
import { LogError } from "../../base/errors.ts";
import { type Task, wait } from "../../base/task.ts";
import type { DiskFile } from "../../io/disk.ts";
import { segmentHeaderBytes } from "../format/format.ts";
import { recoveryStart } from "../format/manifest.ts";
import type { Segment } from "../format/segment.ts";
import type { LogFiles } from "../log-files.ts";
import type { MetaFile } from "../meta-file.ts";
import type { StoreOptions } from "../options.ts";
import { beginLog } from "../trim.ts";
import { truncateLog } from "../truncate.ts";
import { restoreSegmentHeaders, rewriteLastRepair, rewriteUnproven, rezeroTruncated } from "./rewrite.ts";
import { type Scan, type ScanOptions, scanLog } from "./scan-log.ts";
import { restoreLengths } from "./shortened.ts";

/** A recovered log whose files contain no leftovers. */
export interface Recovery {
  readonly scan: Scan;
  /** The preallocated next segment, if it was ready. */
  readonly spare: Segment | undefined;
  /** Whether the segment at the log's end has its header. */
  readonly headerWritten: boolean;
}

/**
 * Scans the log, then acts on the result:
 * 1. If a segment is missing and its content is unknown, refuse to open the directory and leave it unchanged.
 * 2. Restore the length of segments that were shortened, or that are missing but can be repaired from peers.
 * 3. Rewrite everything that is not proven to be synced.
 * 4. Truncate everything after the end of the log.
 */
export function* recoverLog(
  files: LogFiles,
  meta: MetaFile,
  {
    options,
    unfinished,
    reading,
  }: {
    readonly options: StoreOptions;
    readonly unfinished: readonly number[];
    readonly reading: ScanOptions;
  },
): Task<Recovery> {
  yield* rewriteLastRepair(files, meta, options.readBytesMax);
  const scan = yield* scanLog(files, meta.record, options, reading);
  const { segment: active, offset } = scan.filePosition;
  checkNoneMissing(files, active, unfinished);
  yield* restoreLengths(files, scan, recoveryStart(files, reading.manifest).filePosition.segment);
  // Only after the checks: these files are evidence, and a rejected directory must be rejected again on the
  // next start.
  yield* files.removeUnfinished();
  yield* restoreSizes(files, scan);
  const { lastTruncation } = meta.record;
  yield* rewriteUnproven(files, scan, lastTruncation, options.readBytesMax);
  const later = [...files.segments.values()].filter((segment) => segment.number > active);
  const spare = later.find((segment) => {
    const isFullSize = segment.number === active + 1 && segment.size === options.segmentBytes;
    return isFullSize && !scan.dirty.has(segment.number);
  });
  const extra = later.filter((segment) => segment !== spare);
  if (scan.truncation !== undefined) yield* truncateLog(files, meta, scan.truncation, extra);
  else yield* files.remove(extra);
  yield* rezeroTruncated(files, scan, lastTruncation);
  yield* restoreSegmentHeaders(files, scan, meta.record.lastTruncation.generation);
  if (spare !== undefined) files.segments.delete(spare.number);
  return { scan, spare, headerWritten: !scan.headerless.has(active) || offset > segmentHeaderBytes };
}

/**
 * Completes an interrupted log replacement: the previous process received a snapshot that its log did not
 * lead to.
 */
export function* switchToSnapshot(
  files: LogFiles,
  meta: MetaFile,
  { options, ...before }: Recovery & { readonly options: StoreOptions },
  end: LogEnd,
): Task<Recovery> {
  yield* beginLog(files, meta, { filePosition: before.scan.filePosition, end });
  yield* files.removeTrimmed();
  return { ...before, scan: yield* scanLog(files, meta.record, options) };
}

/**
 * A segment is created only while its predecessor is active, and the newest is removed first. So any segment
 * file, even an unfinished one, proves that the earlier ones existed. One that is missing at or after the
 * log's end means data loss.
 */
function checkNoneMissing(files: LogFiles, active: number, unfinished: readonly number[]): void {
  const last = Math.max(active, files.lastNumber, ...unfinished.map((number) => number - 1));
  for (let number = active; number <= last; number++) {
    if (!files.segments.has(number)) {
      const message = `${files.path(number)} is missing, and its content is unknown`;
      throw new LogError("damaged", message, { retry: "never" });
    }
  }
}

/**
 * Recreates or extends lost and shortened segments in corrupt ranges, so that repairs have space to write to.
 */
function* restoreSizes(files: LogFiles, scan: Scan): Task<void> {
  const needed = new Map<number, number>();
  const need = (number: number, bytes: number): void => {
    needed.set(number, Math.max(bytes, needed.get(number) ?? 0));
  };
  for (let number = files.start.filePosition.segment; number < scan.filePosition.segment; number++) {
    if (!files.segments.has(number)) need(number, files.segmentBytes);
  }
  for (const range of scan.corruptRanges.all)
    for (const extent of range.extents) need(extent.segment, extent.to);
  for (const [number, bytes] of needed) {
    const known = files.segments.get(number);
    if (known !== undefined && known.size >= bytes) continue;
    const file =
      known?.file ?? (yield* wait<DiskFile>((done) => files.disk.open(files.path(number), "new", done)));
    yield* wait<void>((done) => file.truncate(bytes, done));
    yield* wait<void>((done) => file.sync(done));
    if (known !== undefined) known.size = bytes;
    else {
      yield* files.syncDirectory();
      files.segments.set(number, files.segment(number, file, bytes));
    }
  }
}
