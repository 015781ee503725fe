import { kibibyte, mebibyte } from "../base/units.ts";
import {
  groupsMax,
  positionsMax,
  responseBytesMax,
  topicsMax,
  topicTableBytesMax,
  transactionsMax,
  youngQueueMax,
} from "./limits.ts";
import { inFlightMax, skippedMax } from "./state/deliveries.ts";

/** The limits that the simulator scales down. All brokers of a group must use the same values. */
export interface Capacity {
  readonly topicsMax: number;
  readonly topicTableBytesMax: number;
  readonly positionsMax: number;
  readonly groupsMax: number;
  readonly youngQueueMax: number;
  readonly transactionsMax: number;
  readonly inFlightMax: number;
  readonly skippedMax: number;
  readonly responseBytesMax: number;
  /** Unfinished messages up to this size are always carried forward, however little that frees. */
  readonly smallBacklogBytes: number;
  /** Messages per snapshot chunk in format 1. */
  readonly chunkMessages: number;
  /** Index records that are sorted at once. */
  readonly indexBufferRecords: number;
  /** Index records in memory that cause a flush. */
  readonly indexFlushBytes: number;
  /** A multiple of 8, at least 256. */
  readonly indexPageBytes: number;
  /** Merging this many takes about a millisecond. */
  readonly indexPagesPerWrite: number;
  readonly indexCachePages: number;
}

export const defaultCapacity: Capacity = {
  topicsMax,
  topicTableBytesMax,
  positionsMax,
  groupsMax,
  youngQueueMax,
  transactionsMax,
  inFlightMax,
  skippedMax,
  responseBytesMax,
  smallBacklogBytes: 16 * mebibyte,
  chunkMessages: 10_000,
  indexBufferRecords: 2_048,
  indexFlushBytes: 8 * mebibyte,
  indexPageBytes: 8 * kibibyte,
  indexPagesPerWrite: 32,
  indexCachePages: 1_024,
};
