import { assert } from "../../base/assert.ts";
import { getU32 } from "../../base/bytes.ts";

/**
 * The version of every file in a log directory. A file of another version is rejected, and the error names
 * it.
 */
export const formatVersion = 1;
/**
 * The version of the identity and meta files of a log that may be trimmed. A group upgrades through a
 * committed entry, once every member supports it. Older builds refuse to open such a directory.
 */
export const trimmedFormatVersion = 2;
/**
 * The version of the identity file of a broker group that keeps its queues on disk. The log's files are as in
 * version 2, but older builds would misread the entries and snapshots in them.
 */
export const indexedBrokerFormatVersion = 3;
/** The same for a metadata group whose ACLs may have the schemes `sasl` and `x509`, which older builds reject. */
export const providedAclFormatVersion = 4;
/** The same for a broker group that carries waiting messages forward, in entries that older builds would misread. */
export const carryingFormatVersion = 5;
/** The same for a restored broker or metadata group. Older builds would reuse the positions that it has skipped. */
export const restoredFormatVersion = 6;
/** The same for a broker group in broker format 4, whose entries older builds would apply differently. */
export const sharedProgressFormatVersion = 7;
/** The same for a log whose `Program` stores only JSON and undoes every edit of a refused command. */
export const strictProgramFormatVersion = 8;
/** The same for a broker group in broker format 5, which carries unfinished messages forward in their queues. */
export const keptBacklogFormatVersion = 8;

/**
 * Frames start at multiples of this, so a header never crosses a 512-byte sector. After a crash it is either
 * complete or absent, and a search for headers needs to check only every 64th offset.
 */
export const frameAlignmentBytes = 64;
export const batchHeaderBytes = 64;
export const segmentHeaderBytes = 4_096;

/**
 * A position is segment number * 2^32 + file offset, so positions compare as numbers. From segment 2^21 on
 * they are rounded to a multiple of at most 32. That does not affect frames, which start at multiples of 64,
 * and it never makes two compared positions equal, because a record has at least 48 bytes.
 *
 * With 64 MiB segments, the numbers last for 4 PiB of appends: more than a year at a constant 100 MB/s. After
 * that the log rejects entries, as on a full disk.
 */
const positionsPerSegment = 0x1_0000_0000;
export const segmentNumberMax = 0x3ff_ffff;
/**
 * The limit for a log that is never trimmed. The first release may open such a log, and supports no higher
 * numbers.
 */
export const untrimmedSegmentNumberMax = 0x1f_ffff;

/** A position in the log's files. */
export interface FilePosition {
  readonly segment: number;
  readonly offset: number;
}

export function positionOf(segment: number, offset: number): number {
  assert(
    segment <= segmentNumberMax && offset < positionsPerSegment,
    "a segment number and offset fit in a position",
  );
  return segment * positionsPerSegment + offset;
}

export function toFilePosition(position: number): FilePosition {
  return { segment: Math.floor(position / positionsPerSegment), offset: position % positionsPerSegment };
}

/** Reads a position as stored in headers: two 32-bit words, the segment number and the offset. */
export function positionAt(bytes: Uint8Array, at: number): number {
  return getU32(bytes, at) * positionsPerSegment + getU32(bytes, at + 4);
}

export function alignUp(offset: number): number {
  return Math.ceil(offset / frameAlignmentBytes) * frameAlignmentBytes;
}

/** The size on disk of a batch with `payloadBytes` of records, including header and padding. */
export function frameBytes(payloadBytes: number): number {
  return batchHeaderBytes + alignUp(payloadBytes);
}
