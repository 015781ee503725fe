import type { Micros } from "../../base/units.ts";
import { kibibyte, mebibyte, millisecond, second } from "../../base/units.ts";

/** Limits and times of a ledger client, by name. */
export interface LedgerClientLimits {
  /** Appends of one ledger that have no answer yet, and their bytes. */
  readonly pendingAddsMax: number;
  readonly pendingBytesMax: number;
  /** A bookie that has not stored an entry by then is replaced. */
  readonly addTimeout: Micros;
  readonly readTimeout: Micros;
  /** A read that has no answer by then goes to the next bookie as well. */
  readonly speculativeReadDelay: Micros;
  /** How long a bookie holds back the answer to a reader that is at the end of the ledger. */
  readonly longPollTimeout: Micros;
  /**
   * A writer that is idle for so long tells bookies of its last entry, so that readers see it. 0 for never. A busy one never is: its
   * next entry tells of the one before.
   */
  readonly explicitLacDelay: Micros;
  /** How long a bookie that failed is avoided where there are others. */
  readonly suspicionTime: Micros;
  /** A connection without a request for so long is closed. */
  readonly linkIdleMax: Micros;
  /** Entries that a reader fetches ahead of its caller, and their bytes. */
  readonly readAheadEntriesMax: number;
  readonly readAheadBytesMax: number;
}

export const defaultLedgerClientLimits: LedgerClientLimits = {
  pendingAddsMax: 10_000,
  pendingBytesMax: 64 * mebibyte,
  addTimeout: 5 * second,
  readTimeout: 5 * second,
  speculativeReadDelay: 2 * second,
  longPollTimeout: 2 * second,
  explicitLacDelay: 10 * millisecond,
  suspicionTime: 60 * second,
  linkIdleMax: 5 * 60 * second,
  readAheadEntriesMax: 512,
  readAheadBytesMax: 4 * mebibyte,
};

/** Every bookie takes a request of this size. Larger ones exceed the limit of earlier versions, and from 5 MiB Apache's default. */
export const portableRequestBytes: number = 4 * mebibyte;

/** Memory for entries on their way is taken at once for many. */
export const entrySpaceBytes: number = 64 * kibibyte;

/** Bookies that store one entry, so that a number has a bit for each. */
export const writeQuorumMax = 30;
