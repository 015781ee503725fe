import { type Task, wait } from "../base/task.ts";
import { mebibyte } from "../base/units.ts";
import { segmentHeaderBytes } from "./format/format.ts";
import type { LogWriter } from "./log-writer.ts";
import type { MetaFile } from "./meta-file.ts";
import type { SegmentPreallocator } from "./segment-preallocator.ts";

/** This fraction of the reserve is never released, because elections need some space. */
const keptFraction = 1 / 4;
const releaseBytesMax = mebibyte;

/** The components that hold reserved disk space. No read may be in flight. */
export interface SpaceHolders {
  readonly writer: LogWriter;
  readonly meta: MetaFile;
  readonly preallocator: SegmentPreallocator;
}

/**
 * Frees space on a full disk for a snapshot, which will allow entries to be deleted. Removes recycled segment
 * files, or else the preallocated segment, or else some of the zeros at the end of the active segment.
 * @returns false if there is nothing left to release.
 */
export function* releaseReservedSpace(
  { writer, meta, preallocator }: SpaceHolders,
  reserveBytes: number,
): Task<boolean> {
  const { files } = writer;
  if (yield* files.removeRecycled()) return true;
  yield* wait<void>((done) => preallocator.whenIdle(done, "abandoned"));
  const next = preallocator.releaseSpace();
  if (next !== undefined) {
    yield* files.remove([next]);
    return true;
  }
  const { segment: number, offset } = writer.filePosition;
  const segment = files.get(number);
  const begin = files.segmentStarts.get(number);
  // Keep some bytes after the log's end, or the file would look as if it had been truncated externally.
  const kept = Math.max(segmentHeaderBytes, reserveBytes * keptFraction);
  const free = Math.min(releaseBytesMax, segment.size - offset - kept);
  const bytes = free - (free % segmentHeaderBytes);
  if (bytes <= 0 || begin === undefined) return false;
  const size = segment.size - bytes;
  // Update the length in the header first: recovery treats a shorter file as externally truncated.
  const header = files.header({ ...segment, size }, meta.record.lastTruncation.generation, begin, 0);
  // From now on, no client entry is admitted into the released space.
  segment.size = size;
  yield* wait<void>((done) => segment.file.writeSynced(0, [header], done));
  yield* wait<void>((done) => segment.file.truncate(size, done));
  yield* wait<void>((done) => segment.file.sync(done));
  return true;
}
