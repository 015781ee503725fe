import { sameBytes } from "../../base/bytes.ts";
import { type Task, wait } from "../../base/task.ts";
import { DiskFault } from "../../io/disk.ts";
import { segmentHeaderBytes, toFilePosition } from "../format/format.ts";
import type { Truncation } from "../format/meta.ts";
import type { Segment } from "../format/segment.ts";
import type { LogFiles } from "../log-files.ts";
import type { MetaFile } from "../meta-file.ts";
import { rewriteClippedHeader } from "../truncate.ts";
import type { Scan } from "./scan-log.ts";

/**
 * Data that a read returns may not be on disk: the process may have been killed before a sync, or the kernel
 * may have dropped a write after a failed sync. So recovery rewrites and syncs everything that no later
 * header proves to be synced, before anything relies on it.
 */

/** How often to reread a range whose reads keep disagreeing. */
const readAttemptsMax = 4;

/**
 * Rewrites the active segment's records that may be unsynced, and the header of a batch that the last
 * truncation split.
 */
export function* rewriteUnproven(
  files: LogFiles,
  scan: Scan,
  truncation: Truncation,
  chunkBytes: number,
): Task<void> {
  const { segment: number } = scan.filePosition;
  const segment = files.get(number);
  const stop = Math.min(scan.truncation?.filePosition.offset ?? scan.filePosition.offset, segment.size);
  const proven = toFilePosition(scan.proven);
  // A segment's header is written with its first batch, so a truncation before that batch proves nothing about it.
  const from = proven.segment === number && proven.offset > segmentHeaderBytes ? proven.offset : 0;
  yield* rewriteRange(segment, { from, to: stop }, chunkBytes);
  const { batchBeforeTruncation } = scan;
  if (batchBeforeTruncation?.filePosition.segment === number)
    yield* rewriteClippedHeader(files, segment, truncation, batchBeforeTruncation);
  yield* wait<void>((done) => segment.file.sync(done));
}

/**
 * Rewrites the zeros after the last truncation point, if it is in the active segment: truncated records may
 * still be on disk where reads return zeros. Their generation identifies them only until the next truncation.
 */
export function* rezeroTruncated(
  files: LogFiles,
  { filePosition }: Scan,
  truncation: Truncation,
): Task<void> {
  if (truncation.generation === 0 || truncation.filePosition.segment !== filePosition.segment) return;
  const segment = files.get(filePosition.segment);
  yield* files.zero(segment.file, filePosition.offset, segment.size);
  yield* wait<void>((done) => segment.file.sync(done));
}

/**
 * Repeats the last repair write. Later headers mark its range as synced, but they were written before the
 * repair. This runs before the scan, which could otherwise see data that is not on disk. If the segment is
 * missing, a later truncation deleted it.
 */
export function* rewriteLastRepair(files: LogFiles, meta: MetaFile, chunkBytes: number): Task<void> {
  const { repairWrite } = meta.record;
  if (repairWrite === undefined) return;
  const segment = files.segments.get(repairWrite.segment);
  if (segment !== undefined) {
    const { from, to } = repairWrite;
    yield* rewriteRange(segment, { from, to: Math.min(to, segment.size) }, chunkBytes);
    yield* wait<void>((done) => segment.file.sync(done));
  }
  yield* wait<void>((done) => meta.saveRepair(undefined, done));
}

/**
 * The caller syncs. Each chunk is read until two reads agree: the records were verified from an earlier read,
 * and a transient read error must not overwrite good data.
 */
function* rewriteRange(
  { file }: Segment,
  { from, to }: { readonly from: number; readonly to: number },
  chunkBytes: number,
): Task<void> {
  for (let at = from; at < to;) {
    const offset = at;
    const length = Math.min(chunkBytes, to - offset);
    const read = (): Task<Uint8Array> => wait<Uint8Array>((done) => file.read(offset, length, done));
    let bytes = yield* read();
    for (let tries = 1; ; tries++) {
      const again = yield* read();
      if (sameBytes(again, bytes)) break;
      if (tries === readAttemptsMax)
        throw new DiskFault("io", "repeated reads of the same log range return different data");
      bytes = again;
    }
    if (bytes.length === 0) break;
    yield* wait<void>((done) => file.write(offset, [bytes], done));
    at += bytes.length;
  }
}

/** Rewrites lost segment headers. Their content can be derived from the log. */
export function* restoreSegmentHeaders(files: LogFiles, scan: Scan, generation: number): Task<void> {
  for (const [number, previous] of scan.headerless) {
    if (number > scan.filePosition.segment) continue;
    if (number === scan.filePosition.segment && scan.filePosition.offset <= segmentHeaderBytes) continue;
    const { file } = files.get(number);
    const bytes = files.header(files.get(number), generation, previous, 0);
    yield* wait<void>((done) => file.write(0, [bytes], done));
    yield* wait<void>((done) => file.sync(done));
  }
}
