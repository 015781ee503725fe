import { kibibyte, type Micros, mebibyte, millisecond, second } from "../../base/units.ts";

/** Limits and timeouts of a ledger client. */
export interface LedgerClientLimits {
  /** Limits on the number and size of one ledger's appends in flight. */
  readonly pendingAddsMax: number;
  readonly pendingBytesMax: number;
  /** An append is refused once the appends that are in flight or waiting exceed those limits by this much. */
  readonly extraAddsMax: number;
  readonly extraBytesMax: number;
  /** A bookie is replaced if it is silent for this long, or this far behind its ensemble. */
  readonly addTimeout: Micros;
  readonly readTimeout: Micros;
  /** A read that has no response after this time is also sent to the next bookie. */
  readonly speculativeReadDelay: Micros;
  /** How long a bookie holds a long poll from a reader at the end of the ledger. */
  readonly longPollTimeout: Micros;
  /**
   * A writer that is idle for this long sends an explicit LAC to all its bookies. 0 disables that. Bookies that
   * report tailing readers receive one without delay.
   */
  readonly explicitLacDelay: Micros;
  /** How long a failed bookie is avoided, if there are alternatives. */
  readonly suspicionTime: Micros;
  /** A connection that is idle for this long is closed. */
  readonly linkIdleMax: Micros;
  /** Limits on the number and size of the entries that a reader prefetches. */
  readonly readAheadEntriesMax: number;
  readonly readAheadBytesMax: number;
}

export const defaultLedgerClientLimits: LedgerClientLimits = {
  pendingAddsMax: 10_000,
  pendingBytesMax: 64 * mebibyte,
  extraAddsMax: 262_144,
  extraBytesMax: 256 * mebibyte,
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

/**
 * Every bookie accepts an entry of this size. Larger ones exceed the limit of earlier versions and, from 5
 * MiB, Apache's default.
 */
export const portableRequestBytes: number = 4 * mebibyte;

/** Replaces `speculativeReadDelay` where a wait costs more than a second copy of the entry. */
export const urgentReadDelay: Micros = 50 * millisecond;

/** Buffers for entries in flight are allocated in blocks of this size. */
export const entrySpaceBytes: number = 64 * kibibyte;

/** Largest write quorum. The acks of an entry are tracked in a bit mask. */
export const writeQuorumMax = 30;
