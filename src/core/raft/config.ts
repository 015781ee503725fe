import type { NodeId } from "../base/brand.ts";
import { kibibyte, type Micros, mebibyte, millisecond, second } from "../base/units.ts";

/** Timeouts and queue limits of one Raft node. */
export interface RaftLimits {
  readonly heartbeatInterval: Micros;
  /** A follower campaigns after not hearing from its leader for a random time in [min, max]. */
  readonly electionTimeoutMin: Micros;
  readonly electionTimeoutMax: Micros;
  /** After a lost connection to the leader, pre-vote begins after a random time in [0, this]. */
  readonly hintDelayMax: Micros;
  /** The leader aborts a leadership transfer after this long. */
  readonly transferTimeout: Micros;
  /** After this long without an acknowledgement, the leader asks whether its entries have arrived. */
  readonly retransmitTimeout: Micros;
  /** AppendEntries in flight to one follower: messages and bytes. */
  readonly inFlightMessagesMax: number;
  readonly inFlightBytesMax: number;
  /** Record bytes in one AppendEntries. A larger entry is sent alone. */
  readonly messageBytesMax: number;
  /** Entries in one AppendEntries. */
  readonly messageEntriesMax: number;
  /**
   * Record bytes per disk read for a lagging follower. This covers several messages, because a busy process
   * issues the next read late, and with smaller reads the follower would never catch up under load.
   */
  readonly loadBytesMax: number;
  /** Entries kept in memory, counted in bytes and number; older ones are loaded from the disk when needed. */
  readonly windowBytesMax: number;
  readonly windowEntriesMax: number;
  /** Uncommitted record bytes at a leader. Proposals beyond this are rejected with `pending-full`. */
  readonly uncommittedBytesMax: number;
  readonly uncommittedEntriesMax: number;
  /**
   * Bytes that a leader may have waiting for its own disk, including entries that followers have already
   * committed.
   */
  readonly unsyncedBytesMax: number;
  /** Linearizable reads waiting for their heartbeat round. */
  readonly pendingReadsMax: number;
}

export const defaultRaftLimits: RaftLimits = {
  heartbeatInterval: 75 * millisecond,
  electionTimeoutMin: 300 * millisecond,
  electionTimeoutMax: 600 * millisecond,
  hintDelayMax: 50 * millisecond,
  transferTimeout: second,
  retransmitTimeout: 300 * millisecond,
  inFlightMessagesMax: 64,
  inFlightBytesMax: 8 * mebibyte,
  messageBytesMax: 256 * kibibyte,
  messageEntriesMax: 1_024,
  loadBytesMax: 2 * mebibyte,
  windowBytesMax: 16 * mebibyte,
  windowEntriesMax: 16_384,
  uncommittedBytesMax: 8 * mebibyte,
  uncommittedEntriesMax: 16_384,
  unsyncedBytesMax: 32 * mebibyte,
  pendingReadsMax: 4_096,
};

export interface RaftConfig extends RaftLimits {
  readonly self: NodeId;
  /** All voters, self included, sorted by code unit. */
  readonly voters: readonly NodeId[];
}

/**
 * Randomness for election timeouts and request ids. The same key always yields the same integer in [0, 2^32).
 * The Raft state machine uses a counter as the key.
 */
export type RaftRandom = (key: number) => number;
