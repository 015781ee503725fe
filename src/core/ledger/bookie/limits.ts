import { mebibyte } from "../../base/units.ts";
import { entryBytesMax } from "../protocol/entry.ts";

/** What a bookie keeps within bounds, by name. */
export interface BookieLimits {
  /** A larger entry is refused (EBADREQ). */
  readonly entryBytesMax: number;
  /** Entries are written to an entry log once the newest ones take so much memory. */
  readonly memtableBytesMax: number;
  /** Bytes of entries that wait for the journal's disk; beyond, ETOOMANYREQUESTS. */
  readonly unsyncedBytesMax: number;
  /** Requests of one connection without an answer; beyond, ETOOMANYREQUESTS. */
  readonly connectionRequestsMax: number;
  /** Reads of one connection that are loading their entries; further ones wait. It bounds the memory for responses. */
  readonly connectionReadsMax: number;
  /** Long polls that wait, of all connections. */
  readonly longPollsMax: number;
  /** Longest wait of a long poll, in milliseconds. */
  readonly longPollMsMax: number;
  /** Blocks of entry logs that are kept in memory for reads. */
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
