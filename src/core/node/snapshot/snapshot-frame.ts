import type { GroupId } from "../../base/brand.ts";
import { type ByteReader, ByteWriter } from "../../base/bytes.ts";
import { crc32c } from "../../base/crc32c.ts";
import { LogError } from "../../base/errors.ts";
import type { SnapshotFile } from "../../storage/snapshot-files.ts";
import { beginFrame, putLogEnd, readLogEnd } from "../peers/peer-frame.ts";

/**
 * Snapshot transfer is pull-based: the sender offers a snapshot, and the receiver requests one chunk at a
 * time. That provides flow control, and lets a receiver resume after a lost connection.
 */
export interface ChunkRequest {
  /** The snapshot's last entry. */
  readonly index: number;
  readonly offset: number;
}

export interface SnapshotChunk extends ChunkRequest {
  readonly bytes: Uint8Array;
}

export function encodeOffer(group: GroupId, { end, at, bytes }: SnapshotFile): Uint8Array {
  return putLogEnd(beginFrame(new ByteWriter(128), "offer", group), end)
    .u64(at)
    .u64(bytes)
    .finish();
}

export function decodeOffer(reader: ByteReader): SnapshotFile {
  const offer = { end: readLogEnd(reader), at: reader.u64(), bytes: reader.u64() };
  reader.done();
  return offer;
}

export function encodeChunkRequest(group: GroupId, { index, offset }: ChunkRequest): Uint8Array {
  return beginFrame(new ByteWriter(128), "want", group).index(index).u64(offset).finish();
}

/** A chunk request with this offset asks for the offer of any snapshot that covers the index. */
export const offerRequestOffset: number = Number.MAX_SAFE_INTEGER;

export function encodeOfferRequest(group: GroupId, index: number): Uint8Array {
  return encodeChunkRequest(group, { index, offset: offerRequestOffset });
}

/** A chunk request with this offset asks for the offer of the latest snapshot at or before the index. */
export const baseRequestOffset: number = offerRequestOffset - 1;

export function encodeBaseRequest(group: GroupId, index: number): Uint8Array {
  return encodeChunkRequest(group, { index, offset: baseRequestOffset });
}

/** A chunk request with this offset asks for the receiver's `Holdings`. */
export const holdingsRequestOffset: number = offerRequestOffset - 2;

export function encodeHoldingsRequest(group: GroupId): Uint8Array {
  return encodeChunkRequest(group, { index: 0, offset: holdingsRequestOffset });
}

export function decodeChunkRequest(reader: ByteReader): ChunkRequest {
  const request = { index: reader.index(), offset: reader.u64() };
  reader.done();
  return request;
}

export function encodeChunk(group: GroupId, { index, offset, bytes }: SnapshotChunk): Uint8Array {
  const w = beginFrame(new ByteWriter(128 + bytes.length), "piece", group);
  return w.index(index).u64(offset).u32(crc32c(bytes)).bytes(bytes).finish();
}

/** @throws LogError malformed-frame if the chunk is incomplete or corrupt. */
export function decodeChunk(reader: ByteReader): SnapshotChunk {
  const [index, offset, crc] = [reader.index(), reader.u64(), reader.u32()];
  const bytes = reader.bytes(reader.remaining);
  reader.done();
  if (crc32c(bytes) !== crc)
    throw new LogError("malformed-frame", "a snapshot chunk does not match its checksum");
  return { index, offset, bytes };
}
