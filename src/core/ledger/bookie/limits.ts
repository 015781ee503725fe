import { type Micros, mebibyte, second } from "../../base/units.ts";
import { entryBytesMax } from "../protocol/entry.ts";

/** A bookie's resource limits. */
export interface BookieLimits {
  /** A larger entry is refused (EBADREQ). */
  readonly entryBytesMax: number;
  /** The memtable is flushed to an entry log when it exceeds this size. */
  readonly memtableBytesMax: number;
  /** Bytes of entries waiting for a journal sync. As many again may wait for their turn. */
  readonly unsyncedBytesMax: number;
  /** While the journal's queue or the memtable is full, adds wait for this long. Then they get ETOOMANYREQUESTS. */
  readonly memoryWaitMax: Micros;
  /** Requests in flight per connection. At the limit it is paused if some are adds, and else gets ETOOMANYREQUESTS. */
  readonly connectionRequestsMax: number;
  /** Adds in one frame. They count as that many requests. With 0, the bookie accepts no batches. */
  readonly batchAddsMax: number;
  /** Concurrent entry loads per connection; further reads wait. This bounds the memory used by responses. */
  readonly connectionReadsMax: number;
  /** Waiting long polls, across all connections. */
  readonly longPollsMax: number;
  /** Longest wait of a long poll, in milliseconds. */
  readonly longPollMsMax: number;
  /** Size of the cache of entry log blocks. */
  readonly readCacheBytesMax: number;
}

export const defaultBookieLimits: BookieLimits = {
  entryBytesMax,
  memtableBytesMax: 64 * mebibyte,
  unsyncedBytesMax: 64 * mebibyte,
  memoryWaitMax: 4 * second,
  connectionRequestsMax: 10_000,
  batchAddsMax: 256,
  connectionReadsMax: 16,
  longPollsMax: 100_000,
  longPollMsMax: 60_000,
  readCacheBytesMax: 32 * mebibyte,
};
