import { assert } from "../../base/assert.ts";
import { type NodeId, nodeId } from "../../base/brand.ts";
import { ByteReader, ByteWriter, getU16, getU32, putU32 } from "../../base/bytes.ts";
import { crc32c } from "../../base/crc32c.ts";
import { emptyLogEnd, type LogEnd } from "../../base/entry.ts";
import { LogError } from "../../base/errors.ts";
import { decodeOrCorrupt } from "../decode-or-corrupt.ts";
import { positionSeed } from "./batch.ts";
import {
  type FilePosition,
  formatVersion,
  positionOf,
  segmentNumberMax,
  trimmedFormatVersion,
} from "./format.ts";

/** What must survive a crash besides the log's records. */
export interface Meta {
  readonly term: number;
  readonly votedFor: NodeId | "";
  /** The peers' directory ids, recorded at first contact. At most `peersMax`. */
  readonly peers: readonly { readonly node: NodeId; readonly directoryId: string }[];
  /**
   * The index at which the log was found to differ from a leader's although Raft rules that out: one of the
   * two contains data that was never written.
   */
  readonly divergedAt?: number;
}

/** The last truncation of the log. At or after `filePosition`, only batches of `generation` or later are valid. */
export interface Truncation {
  /** May lie inside a batch, after a record that is kept. */
  readonly filePosition: FilePosition;
  readonly generation: number;
  /** The log end at the truncation point. Everything before it was synced at that time. */
  readonly previous: LogEnd;
}

/**
 * The sync marker that covers the most entries. Compares indexes, not positions: a repair may have moved
 * records towards the front, so a truncation after `committed` may have a lower position, and it proves just
 * as much.
 */
export function latestSyncMarker({
  lastTruncation,
  mark,
  committed,
}: Pick<MetaRecord, "lastTruncation" | "mark" | "committed">): SyncMarker | undefined {
  const known = Math.max(mark?.previous.index ?? -1, lastTruncation.previous.index);
  return committed !== undefined && committed.previous.index > known ? committed : mark;
}

export const noTruncation: Truncation = {
  filePosition: { segment: 0, offset: 0 },
  generation: 0,
  previous: emptyLogEnd,
};

/** An earlier end of the log. Everything before it was synced. */
export interface SyncMarker {
  readonly position: number;
  readonly previous: LogEnd;
}

/** The bytes of a segment file that a repair writes. The file may still be shorter than `to`. */
export interface RepairWrite {
  readonly segment: number;
  readonly from: number;
  readonly to: number;
}

/** One slot's record. */
export interface MetaRecord {
  /** Of two valid slots, the newer has the higher sequence. */
  readonly sequence: number;
  readonly meta: Meta;
  readonly lastTruncation: Truncation;
  /** Written when the log is idle or a segment is full. A truncation proves as much, and clears it. */
  readonly mark?: SyncMarker;
  /** The log was also committed up to here, so no truncation goes below it. */
  readonly committed?: SyncMarker;
  /** The last repair write, recorded beforehand. Its data may be only in the page cache. */
  readonly repairWrite?: RepairWrite;
  /** After a trim, the start of the first remaining segment and the log end before it. */
  readonly start?: SyncMarker;
}

export const peersMax = 16;
export const slotBytes = 4_096;
export const emptyMeta: Meta = { term: 0, votedFor: "", peers: [] };
/** "qlm1". */
const magic = 0x716c6d31;
const textBytesMax = 64;

/** A slot: magic, CRC32C of the rest, version, record. It is written in a single write. */
export function encodeSlot(record: MetaRecord, directory: number, slot: number): Uint8Array {
  const { meta, lastTruncation, mark, committed, repairWrite, start } = record;
  assert(meta.peers.length <= peersMax, "peers fit their slot");
  const w = new ByteWriter(slotBytes);
  // A version that does not know about `start` would consider the earlier segments lost.
  w.u32(magic)
    .u32(0)
    .u16(start === undefined ? formatVersion : trimmedFormatVersion);
  w.u64(record.sequence).u64(meta.term).ascii(meta.votedFor);
  writeFilePosition(w, lastTruncation.filePosition).u32(lastTruncation.generation);
  writeEnd(w, lastTruncation.previous);
  w.u16(meta.peers.length);
  for (const peer of meta.peers) w.ascii(peer.node).ascii(peer.directoryId);
  // The first records of version 1 had zeros here: no index.
  w.index(meta.divergedAt ?? -1);
  // Zeros mean no repair and no marker: records never start at a segment's first byte.
  writeFilePosition(w, { segment: repairWrite?.segment ?? 0, offset: repairWrite?.from ?? 0 });
  w.u64(repairWrite === undefined ? 0 : repairWrite.to - repairWrite.from);
  for (const end of [mark, committed, start]) writeEnd(w.u64(end?.position ?? 0), end?.previous ?? noEnd);
  assert(w.position <= slotBytes, "a slot holds its record");
  const bytes = new Uint8Array(slotBytes);
  bytes.set(w.finish());
  putU32(bytes, 4, crc32c(bytes, 8, slotBytes, positionSeed(directory, slot)));
  return bytes;
}

/**
 * @returns undefined if the slot is torn or corrupt.
 * @throws LogError wrong-version if it has a later format; damaged if its checksum is valid but its fields
 * are not.
 */
export function decodeSlot(bytes: Uint8Array, directory: number, slot: number): MetaRecord | undefined {
  if (bytes.length !== slotBytes || getU32(bytes, 0) !== magic) return undefined;
  if (crc32c(bytes, 8, slotBytes, positionSeed(directory, slot)) !== getU32(bytes, 4)) return undefined;
  const version = getU16(bytes, 8);
  if (version !== formatVersion && version !== trimmedFormatVersion) {
    throw new LogError(
      "wrong-version",
      `the meta file has format version ${version}; this build reads ${formatVersion} and ${trimmedFormatVersion}`,
    );
  }
  // Invalid fields under a valid checksum were not written by this program. Do not fall back: the other slot
  // may hold an older vote.
  return decodeOrCorrupt("the meta file", () => readSlot(new ByteReader(bytes, 10)));
}

function readSlot(r: ByteReader): MetaRecord {
  const sequence = r.u64();
  const term = r.u64();
  const votedFor = r.ascii(textBytesMax);
  const filePosition = readFilePosition(r);
  const generation = r.u32();
  const previous = readEnd(r);
  const peers: { node: NodeId; directoryId: string }[] = [];
  for (let left = r.u16(); left > 0; left--) {
    peers.push({ node: nodeId(r.ascii(textBytesMax)), directoryId: r.ascii(textBytesMax) });
  }
  const divergedAt = r.index();
  const repairWrite = { ...readFilePosition(r), bytes: r.u64() };
  const mark = readSyncMarker(r);
  const committed = readSyncMarker(r);
  // Zeros in a record of version 1.
  const start = readSyncMarker(r);
  const meta: Meta = { term, votedFor: votedFor === "" ? "" : nodeId(votedFor), peers };
  return {
    sequence,
    meta: divergedAt < 0 ? meta : { ...meta, divergedAt },
    lastTruncation: { filePosition, generation, previous },
    ...(mark.position === 0 ? {} : { mark }),
    ...(committed.position === 0 ? {} : { committed }),
    ...(repairWrite.bytes === 0 ? {} : { repairWrite: rangeOf(repairWrite) }),
    ...(start.position === 0 ? {} : { start }),
  };
}

/** Zeros. */
const noEnd: LogEnd = { index: -1, term: 0, chainCrc: 0, pos: 0 };

function writeEnd(w: ByteWriter, { index, term, chainCrc, pos }: LogEnd): void {
  w.index(index).u64(term).u32(chainCrc).u64(pos);
}

function readEnd(r: ByteReader): LogEnd {
  return { index: r.index(), term: r.u64(), chainCrc: r.u32(), pos: r.u64() };
}

function readSyncMarker(r: ByteReader): SyncMarker {
  const { segment, offset } = readFilePosition(r);
  return { position: positionOf(segment, offset), previous: readEnd(r) };
}

/** Same encoding as a position: two 32-bit words. */
function writeFilePosition(w: ByteWriter, { segment, offset }: FilePosition): ByteWriter {
  return w.u32(segment).u32(offset);
}

function readFilePosition(r: ByteReader): FilePosition {
  const filePosition = { segment: r.u32(), offset: r.u32() };
  if (filePosition.segment > segmentNumberMax)
    throw new RangeError(`no segment has the number ${filePosition.segment}`);
  return filePosition;
}

function rangeOf({ segment, offset, bytes }: FilePosition & { readonly bytes: number }): RepairWrite {
  return { segment, from: offset, to: offset + bytes };
}
