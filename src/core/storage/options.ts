import { assert } from "../base/assert.ts";
import type { GroupId, NodeId } from "../base/brand.ts";
import { kibibyte, mebibyte } from "../base/units.ts";
import { segmentHeaderBytes } from "./format/format.ts";

/** The sizes that determine a log's disk layout and I/O. */
export interface StoreLimits {
  /** A multiple of 4 KiB, at least 8 KiB. A larger frame gets a segment of its own. */
  readonly segmentBytes: number;
  /** The last preallocated bytes, kept for what must still be written on a full disk. */
  readonly reserveBytes: number;
  /**
   * The next segment is zeroed in chunks of this size. Each has its own sync, unless several are overdue.
   */
  readonly aheadBytes: number;
  /** Record bytes of one write; a larger entry is written alone. */
  readonly batchBytesMax: number;
  /** Bytes of one read, unless a record is larger. */
  readonly readBytesMax: number;
  /** The distance between positions in the sparse index. */
  readonly indexIntervalBytes: number;
  /** Bytes of a snapshot that one step of a restore reads and decodes, unless a chunk is larger. Default: 1 MiB. */
  readonly snapshotReadBytes?: number;
}

export interface StoreOptions extends StoreLimits {
  /** Relative to the node's root, e.g. "g0". */
  readonly directory: string;
  /** 32 hex digits; checked against the directory's when both are known. */
  readonly cluster?: string;
  readonly group: GroupId;
  readonly node: NodeId;
  /** Sorted. Checked against the voters that the directory's group was bootstrapped with. */
  readonly voters?: readonly NodeId[];
  /** How many idle segment files stay open. Default: `openSegmentsDefault`. */
  readonly openSegmentsMax?: number;
  /** Whether to keep offset tables. A log that is read only from start to end does not need them. */
  readonly offsetTables?: boolean;
  /** Runs a function in a later turn. Without it, a read that needs no disk completes through a dummy disk call. */
  readonly soon?: (run: () => void) => void;
}

export const defaultStoreLimits: StoreLimits = {
  segmentBytes: 64 * mebibyte,
  reserveBytes: 16 * mebibyte,
  aheadBytes: 256 * kibibyte,
  batchBytesMax: 4 * mebibyte,
  readBytesMax: mebibyte,
  indexIntervalBytes: 64 * kibibyte,
};

/**
 * A new log starts only once its first segment is filled with zeros, so that one is smaller. It has the whole reserve,
 * and a third of the usual space for clients.
 */
export function firstSegmentBytes({ segmentBytes, reserveBytes }: StoreLimits): number {
  const pages = Math.ceil((reserveBytes + (segmentBytes - reserveBytes) / 3) / segmentHeaderBytes);
  return Math.min(segmentBytes, Math.max(2, pages) * segmentHeaderBytes);
}

export function checkStoreOptions(options: StoreOptions): void {
  const { segmentBytes, reserveBytes, aheadBytes, batchBytesMax, readBytesMax, indexIntervalBytes } = options;
  assert(
    segmentBytes % segmentHeaderBytes === 0 &&
      segmentBytes >= 2 * segmentHeaderBytes &&
      segmentBytes <= 2 ** 31,
    "segmentBytes is a multiple of 4096 from 8192 to 2^31",
  );
  assert(reserveBytes >= 0 && reserveBytes < 2 * segmentBytes, "the reserve fits into two segments");
  assert(aheadBytes >= segmentHeaderBytes, "aheadBytes is at least one page");
  assert(batchBytesMax >= 1 && readBytesMax >= 512 && indexIntervalBytes >= 1, "store limits are positive");
}
