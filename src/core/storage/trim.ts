import type { LogEnd } from "../base/entry.ts";
import { type Task, wait } from "../base/task.ts";
import { positionOf, segmentHeaderBytes } from "./format/format.ts";
import type { SyncMarker } from "./format/meta.ts";
import type { LogFiles, LogStart } from "./log-files.ts";
import type { LogWriter } from "./log-writer.ts";
import type { MetaFile } from "./meta-file.ts";

/** The components that a trim modifies. No read may be in flight. */
export interface TrimTarget {
  readonly writer: LogWriter;
  readonly meta: MetaFile;
}

/**
 * The new start of the log if the entries up to `index` are obsolete: the last segment that has only such
 * entries before it.
 * @returns undefined if no segment can be removed.
 */
export function startAfterTrim(writer: LogWriter, index: number): LogStart | undefined {
  const { files, corruptRanges } = writer;
  for (let segment = files.lastNumber; segment > files.start.filePosition.segment; segment--) {
    const end = files.segmentStarts.get(segment);
    if (end === undefined || end.index > index) continue;
    // A corrupt range spans the segment boundary, so we do not know which records lie on which side.
    if ((corruptRanges.at(end.index)?.after.index ?? end.index) > end.index) continue;
    return { filePosition: { segment, offset: segmentHeaderBytes }, end };
  }
  return undefined;
}

/**
 * Removes whole segments that contain no entry after `index`. The new start is made durable first, so after a
 * crash recovery removes the rest, and does not consider earlier segments lost. Needs no disk space.
 */
export function* trimLog({ writer, meta }: TrimTarget, index: number): Task<void> {
  const start = startAfterTrim(writer, index);
  if (start === undefined) return;
  yield* wait<void>((done) => meta.saveStart(syncMarkerOf(start), done));
  writer.files.start = start;
  writer.index.dropBefore(positionOf(start.filePosition.segment, start.filePosition.offset));
  writer.tables?.trimmed();
  writer.corruptRanges.trim(start.end);
  yield* writer.files.removeTrimmed();
}

/**
 * Replaces the log with an empty one at `end`; a snapshot covers everything before. One synced write switches
 * logs, and only then are the old segments removed. The new log starts right after the old one, so it needs
 * no disk space.
 */
export function* replaceLog({ writer, meta }: TrimTarget, end: LogEnd): Task<void> {
  yield* beginLog(writer.files, meta, { filePosition: writer.filePosition, end });
  writer.restart(end);
  yield* writer.files.removeTrimmed();
}

/** Starts a new log at a position after the old one. The caller removes the obsolete segments. */
export function* beginLog(files: LogFiles, meta: MetaFile, start: LogStart): Task<void> {
  yield* wait<void>((done) =>
    meta.saveReplacement(syncMarkerOf(start), meta.record.lastTruncation.generation + 1, done),
  );
  files.start = start;
}

function syncMarkerOf({ filePosition, end }: LogStart): SyncMarker {
  return { position: positionOf(filePosition.segment, filePosition.offset), previous: end };
}
