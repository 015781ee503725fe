import { mebibyte } from "../../base/units.ts";
import { entryBytesMax } from "../protocol/entry.ts";

/** A bookie's resource limits. */
export interface BookieLimits {
  /** A larger entry is refused (EBADREQ). */
  readonly entryBytesMax: number;
  /** The memtable is flushed to an entry log when it exceeds this size. */
  readonly memtableBytesMax: number;
  /** Bytes of entries waiting for a journal sync. Further adds get ETOOMANYREQUESTS. */
  readonly unsyncedBytesMax: number;
  /** Requests in flight per connection. Further ones get ETOOMANYREQUESTS. */
  readonly connectionRequestsMax: number;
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
  connectionRequestsMax: 10_000,
  connectionReadsMax: 16,
  longPollsMax: 100_000,
  longPollMsMax: 60_000,
  readCacheBytesMax: 32 * mebibyte,
};
