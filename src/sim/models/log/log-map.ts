import type { GroupId } from "../../../core/base/brand.ts";
import { getU32 } from "../../../core/base/bytes.ts";
import { recordHeaderBytes } from "../../../core/base/entry.ts";
import { LogError } from "../../../core/base/errors.ts";
import {
  type BatchHeader,
  batchBytes,
  batchMagic,
  decodeBatchHeader,
  directorySeed,
} from "../../../core/storage/format/batch.ts";
import {
  batchHeaderBytes,
  frameAlignmentBytes,
  positionOf,
  segmentHeaderBytes,
  toFilePosition,
} from "../../../core/storage/format/format.ts";
import { decodeIdentity, identityName } from "../../../core/storage/format/identity.ts";
import {
  decodeSlot,
  latestSyncMarker,
  type MetaRecord,
  noTruncation,
  slotBytes,
} from "../../../core/storage/format/meta.ts";
import { segmentName } from "../../../core/storage/format/segment.ts";
import { metaName } from "../../../core/storage/meta-file.ts";
import type { DirectoryTree } from "../../world/sim-directory.ts";
import type { SimFile } from "../../world/sim-file.ts";

/** A batch of records on a disk. */
export interface FrameOnDisk {
  readonly segment: number;
  readonly file: SimFile;
  readonly offset: number;
  readonly header: BatchHeader;
}

/** The cached parse of a file, which usually has not changed since. */
interface Parsed {
  readonly version: number;
  readonly segment: number;
  readonly seed: number;
  readonly frames: readonly FrameOnDisk[];
}

/** The maximum number of cached batch positions. */
const parsedFramesMax = 16_384;

/** A record of a frame: its index, and where its bytes are. */
export interface RecordOnDisk {
  readonly index: number;
  readonly from: number;
  readonly to: number;
}

/** An entry's term, and whether it survives every crash. */
interface RecordState {
  readonly term: number;
  readonly settled: boolean;
}

/**
 * One group's directory, parsed from its bytes: where the batches are, and up to which position the durable
 * data proves a sync. It knows the file formats, but is independent of core's recovery code.
 */
export class LogMap {
  readonly group: GroupId;
  /** Segment files by number: contiguous from the log's first segment, and undefined before it. */
  readonly segments: readonly (SimFile | undefined)[];
  /** In ascending order. Excludes unreadable batches, and truncated ones that are still on the disk. */
  readonly frames: readonly FrameOnDisk[];
  /** Everything before this position is provably synced, whatever a crash loses. */
  readonly proven: number;
  readonly meta: SimFile | undefined;
  readonly slots: readonly (MetaRecord | undefined)[];
  /** The number of truncated batches that are still on the disk, until the truncation completes. */
  private leftoverFrames = 0;
  /** The position of the last truncation, and the number of truncations. */
  readonly cut: { readonly position: number; readonly generation: number };

  /** The synced position according to the sync marker in the meta file, or 0. */
  private readonly marked: number;
  /** The last index that the meta file mentions, or -1. */
  private readonly knownIndex: number;
  /** The segment that is being repaired, or -1. */
  private readonly repairSegment: number;
  private readonly seed: number;
  /** The last index that retention deleted, or -1. */
  private readonly startIndex: number;
  /** Where the log begins. */
  private readonly startPosition: number;
  /** That entry, which a snapshot covers. Undefined if nothing was deleted. */
  readonly before: (RecordState & { readonly index: number }) | undefined;

  private static readonly parsed = new WeakMap<SimFile, Parsed>();
  private static readonly latest: { readonly file: SimFile; readonly parsed: Parsed }[] = [];
  /** The size of `latest`: its frames, plus one per file. */
  private static parsedFrames = 0;

  /** @returns undefined if there is no log, or its identity file is unreadable. */
  /** @param last parse only this many segments at the end. */
  static of(
    tree: DirectoryTree,
    group: GroupId,
    last: number = Number.POSITIVE_INFINITY,
  ): LogMap | undefined {
    const identity = find(tree, `${group}/${identityName}`);
    if (identity === undefined) return undefined;
    try {
      const { directoryId } = decodeIdentity(identity.read(0, identity.length));
      return new LogMap(tree, group, directorySeed(directoryId), last);
    } catch (error) {
      if (error instanceof LogError) return undefined;
      throw error;
    }
  }

  private constructor(tree: DirectoryTree, group: GroupId, seed: number, last: number) {
    this.group = group;
    this.seed = seed;
    this.meta = find(tree, `${group}/${metaName}`);
    const bytes = this.meta?.read(0, 2 * slotBytes) ?? new Uint8Array(0);
    this.slots = [0, 1].map((slot) =>
      decodeSlot(bytes.slice(slot * slotBytes, (slot + 1) * slotBytes), seed, slot),
    );
    const [first, second] = this.slots;
    const newest = (second?.sequence ?? -1) > (first?.sequence ?? -1) ? second : first;
    const { filePosition, generation } = newest?.lastTruncation ?? noTruncation;
    this.cut = { position: positionOf(filePosition.segment, filePosition.offset), generation };
    const mark = newest && latestSyncMarker(newest);
    this.marked = mark?.position ?? 0;
    this.knownIndex = Math.max(newest?.lastTruncation.previous.index ?? -1, mark?.previous.index ?? -1);
    this.repairSegment = newest?.repairWrite?.segment ?? -1;
    const start = newest?.start;
    this.startIndex = start?.previous.index ?? -1;
    this.startPosition = start?.position ?? 0;
    const firstSegment = start === undefined ? 0 : toFilePosition(start.position).segment;
    const segments: (SimFile | undefined)[] = new Array(firstSegment).fill(undefined);
    const frames: FrameOnDisk[] = [];
    for (let n = firstSegment; ; n++) {
      const file = find(tree, `${group}/${segmentName(n)}`);
      if (file === undefined) break;
      segments.push(file);
    }
    for (let n = Math.max(firstSegment, segments.length - last); n < segments.length; n++)
      frames.push(...this.liveFrames(this.framesOf(n, segments[n] as SimFile, seed)));
    this.segments = segments;
    this.frames = frames;
    let proven = this.hasDurableSlot((record) => latestSyncMarker(record)?.position === this.marked)
      ? this.marked
      : 0;
    for (const { file, offset, header } of frames) {
      if (header.syncedPosition > proven && file.isClean(offset, offset + batchHeaderBytes))
        proven = header.syncedPosition;
    }
    this.proven = proven;
    this.before = start && {
      index: start.previous.index,
      term: start.previous.term,
      settled:
        this.hasDurableSlot((record) => record.start?.position === start.position) &&
        hasSnapshot(tree, group, start.previous.index),
    };
  }

  /** Every batch of a segment with a valid header, including truncated ones. */
  private framesOf(segment: number, file: SimFile, seed: number): readonly FrameOnDisk[] {
    const { version } = file;
    const known = LogMap.parsed.get(file);
    if (known?.version === version && known.segment === segment && known.seed === seed) return known.frames;
    const frames: FrameOnDisk[] = [];
    const bytes = file.read(0, file.length);
    for (
      let offset = segmentHeaderBytes;
      offset + batchHeaderBytes <= bytes.length;
      offset += frameAlignmentBytes
    ) {
      if (getU32(bytes, offset) !== batchMagic) continue;
      const header = decodeBatchHeader(bytes, offset, seed, positionOf(segment, offset));
      if (header !== undefined) frames.push({ segment, file, offset, header });
    }
    LogMap.remember(file, { version, segment, seed, frames });
    return frames;
  }

  /** Caches only the latest files: caching all files of a long run would double their memory. */
  private static remember(file: SimFile, parsed: Parsed): void {
    LogMap.latest.push({ file, parsed });
    LogMap.parsed.set(file, parsed);
    LogMap.parsedFrames += 1 + parsed.frames.length;
    while (LogMap.parsedFrames > parsedFramesMax) {
      const oldest = LogMap.latest.shift();
      if (oldest === undefined) break;
      LogMap.parsedFrames -= 1 + oldest.parsed.frames.length;
      if (LogMap.parsed.get(oldest.file) === oldest.parsed) LogMap.parsed.delete(oldest.file);
    }
  }

  /**
   * The live batches of a segment: excludes truncated ones, and any that lie inside another batch's records.
   */
  private *liveFrames(frames: readonly FrameOnDisk[]): Generator<FrameOnDisk> {
    let end = 0;
    for (const frame of frames) {
      const { segment, offset, header } = frame;
      const stale =
        positionOf(segment, offset) >= this.cut.position && header.generation < this.cut.generation;
      if (stale) this.leftoverFrames += 1;
      if (stale || offset < end || positionOf(segment, offset) < this.startPosition) continue;
      end = offset + batchBytes(header);
      yield frame;
    }
  }

  /** Whether the last truncation survives a crash. */
  get isTruncationDurable(): boolean {
    return (
      this.meta === undefined ||
      this.hasDurableSlot(({ lastTruncation }) => lastTruncation.generation === this.cut.generation)
    );
  }

  /** Whether term and vote are durable in both slots, so that either may be corrupted. */
  get hasTwoMetaCopies(): boolean {
    const [one, other] = this.slots;
    const clean = this.meta?.isClean(0, 2 * slotBytes) === true;
    return clean && one !== undefined && one.sequence === other?.sequence;
  }

  /** Whether a matching record survives any crash, because it is in a synced slot. */
  private hasDurableSlot(like: (record: MetaRecord) => boolean): boolean {
    return this.slots.some((record, slot) => {
      const clean = this.meta?.isClean(slot * slotBytes, (slot + 1) * slotBytes) === true;
      return clean && record !== undefined && like(record);
    });
  }

  /** Whether any truncated data is still on the disk. */
  get isUncut(): boolean {
    return this.leftoverFrames > 0;
  }

  /** Whether a frame is provably synced in full, is not dirty, and is not split by the last truncation. */
  isProven(frame: FrameOnDisk): boolean {
    const { segment, offset, header } = frame;
    return positionOf(segment, offset + batchBytes(header)) <= this.proven && this.isSettled(frame);
  }

  /** Whether a frame is not dirty and is not split by the last truncation. */
  isSettled({ segment, file, offset, header }: FrameOnDisk): boolean {
    const end = offset + batchBytes(header);
    const { cut } = this;
    if (!file.isClean(offset, end)) return false;
    // A split frame was written before the truncation and extends past its position.
    return !(header.generation < cut.generation && positionOf(segment, end) > cut.position);
  }

  /**
   * The provably synced frames that overlap [from, to) of a segment. Undefined if the range holds anything
   * else that matters, because the proof must not be corrupted along with them. Nothing follows a log that
   * ends at its sync marker.
   */
  provenWithin(segment: number, from: number, to: number): readonly FrameOnDisk[] | undefined {
    const marked = this.proven === this.marked && this.segments[segment]?.isClean(from, to) === true;
    if (positionOf(segment, to) > this.proven && !marked) return undefined;
    // Repaired copies have no header yet, so corrupting them would be undetectable.
    if (segment === this.repairSegment && this.reachesGap(positionOf(segment, from), positionOf(segment, to)))
      return undefined;
    const within = this.frames.filter(
      (frame) =>
        frame.segment === segment && frame.offset < to && frame.offset + batchBytes(frame.header) > from,
    );
    return within.every((frame) => this.isProven(frame)) ? within : undefined;
  }

  /**
   * Whether old content contains a complete batch header that no longer exists, because its batch was split
   * or removed by a truncation. Its checksum is valid, so recovery could not recognize it as old.
   */
  hasFormerHeader(segment: number, from: number, bytes: Uint8Array): boolean {
    for (let at = 0; at + batchHeaderBytes <= bytes.length; at += frameAlignmentBytes) {
      if (getU32(bytes, at) !== batchMagic) continue;
      const header = decodeBatchHeader(bytes, at, this.seed, positionOf(segment, from + at));
      if (header === undefined || this.isStale(positionOf(segment, from + at), header.generation)) continue;
      const known = this.frames.find(
        (frame) => frame.segment === segment && frame.offset === from + at,
      )?.header;
      if (known?.count !== header.count || known.generation !== header.generation) return true;
    }
    return false;
  }

  /** Whether recovery can recognize a batch as truncated by its generation. */
  private isStale(position: number, generation: number): boolean {
    return position >= this.cut.position && generation < this.cut.generation;
  }

  /**
   * Whether a corrupt byte is irrelevant: padding, space after the log or between batches, or a segment's
   * header page.
   */
  isUnused(file: SimFile, position: number): boolean {
    const segment = this.segments.indexOf(file);
    if (segment === -1) return file !== this.meta;
    if (position < segmentHeaderBytes || positionOf(segment, position) < this.startPosition) return true;
    const frame = this.frames.find(
      ({ segment: n, offset, header }) =>
        n === segment && offset <= position && position < offset + batchBytes(header),
    );
    if (frame !== undefined) return position >= frame.offset + batchHeaderBytes + frame.header.payloadBytes;
    const last = this.frames[this.frames.length - 1];
    const end = last === undefined ? 0 : positionOf(last.segment, last.offset);
    const at = positionOf(segment, position);
    return at >= Math.max(end, this.cut.position, this.marked) || this.nothingMissingAt(at);
  }

  /**
   * Whether the batches are contiguous up to the last known entry. A truncation inside a corrupt range first
   * erases the rest of that range, so a crash before it completes leaves neither corrupt bytes nor records.
   */
  get isGapless(): boolean {
    return !this.reachesGap(0, Number.POSITIVE_INFINITY);
  }

  /** Whether records are missing somewhere in [from, to). */
  private reachesGap(from: number, to: number): boolean {
    let [end, endIndex] = [0, this.startIndex];
    for (const { segment, offset, header } of this.frames) {
      const begin = positionOf(segment, offset);
      if (header.previous.index > endIndex && end < to && from < begin) return true;
      end = positionOf(segment, offset + batchBytes(header));
      endIndex = header.previous.index + header.count;
    }
    return endIndex < this.knownIndex && end < to;
  }

  /** Whether the batches before and after a position are consecutive, so that no record lay between them. */
  private nothingMissingAt(position: number): boolean {
    const nextAt = this.frames.findIndex(({ segment, offset }) => positionOf(segment, offset) > position);
    const next = this.frames[nextAt];
    const before = this.frames[nextAt - 1];
    const end = before === undefined ? this.startIndex : before.header.previous.index + before.header.count;
    return next !== undefined && next.header.previous.index === end;
  }
}

/** The records of a frame, as far as their sizes can be followed. */
export function recordsOf({ file, offset, header }: FrameOnDisk): RecordOnDisk[] {
  const payload = file.read(offset + batchHeaderBytes, header.payloadBytes);
  const records: RecordOnDisk[] = [];
  let at = 0;
  for (let n = 0; n < header.count && at + recordHeaderBytes <= payload.length; n++) {
    const size = getU32(payload, at + 4);
    if (size < recordHeaderBytes || at + size > payload.length) break;
    const from = offset + batchHeaderBytes + at;
    records.push({ index: header.previous.index + 1 + n, from, to: from + size });
    at += size;
  }
  return records;
}

/** Whether a durable snapshot covers at least that index. */
function hasSnapshot(tree: DirectoryTree, group: GroupId, least: number): boolean {
  return tree.list(group).some((name) => {
    const index = name.startsWith("snapshot-") ? Number(name.slice("snapshot-".length)) : -1;
    const file = index >= least ? find(tree, `${group}/${name}`) : undefined;
    return file?.isClean(0, file.length) === true;
  });
}

function find(tree: DirectoryTree, path: string): SimFile | undefined {
  try {
    return tree.find(path);
  } catch {
    return undefined;
  }
}

/**
 * Whether all corruption on a disk has been overwritten with correct data, or lies where no log reads any
 * more.
 */
export function isFreeOfCorruption(tree: DirectoryTree, groups: readonly GroupId[]): boolean {
  const corrupt = tree.files().filter((file) => file.corruptPositions().length > 0);
  const maps = groups.flatMap((group) => LogMap.of(tree, group) ?? []);
  if (maps.some((map) => !map.isGapless)) return false;
  if (corrupt.length === 0) return true;
  // A log that cannot be parsed at all may be the corrupt one.
  if (maps.length < groups.length) return false;
  // A crash may undo an unsynced truncation, which would bring the corrupt records back.
  if (maps.some((map) => !map.isTruncationDurable)) return false;
  return corrupt.every((file) =>
    file.corruptPositions().every((position) => maps.every((map) => map.isUnused(file, position))),
  );
}
