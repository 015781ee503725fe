import type { Entry } from "../base/entry.ts";

/**
 * A replicated state machine. Committed entries are its only input, so nodes that have applied the same
 * entries have the same state. It must not use a clock, randomness or node configuration.
 */
export interface StateMachine {
  /** The index of the last entry applied; -1 before the first. */
  readonly appliedIndex: number;
  /**
   * Applies consecutive committed entries, starting right after `appliedIndex`.
   * @throws AssertionError if they are not in that order.
   */
  apply(entries: readonly Entry[]): void;
  /**
   * A point-in-time copy of the state, in bounded chunks, unaffected by entries applied in between. One at a
   * time.
   */
  snapshot(): IterableIterator<Uint8Array>;
  /**
   * Replaces the state with that of a snapshot. If it throws, nothing has changed.
   * @throws LogError `damaged` unless the chunks form one complete snapshot, in order.
   */
  restore(chunks: Iterable<Uint8Array>): void;
}
