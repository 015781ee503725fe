/** An entry that a client appended, now committed: the same on every node, at the same place in the order. */
export interface Command {
  readonly index: number;
  readonly term: number;
  /** A view into a larger block: copy it before keeping or modifying it. */
  readonly body: Uint8Array;
}

/**
 * A program that lives on a Raft group: a state that follows from the group's entries alone, equal on every node that
 * has applied the same ones. So it knows no clock, no chance and no setting of its node. What time or chance decides, a
 * leader proposes as an entry.
 */
export interface Application {
  /**
   * The index of the last command whose effect is on the disk, for a program that keeps its state there itself: it is given only
   * the commands behind it. Left out by a program whose state is in memory.
   */
  readonly appliedIndex?: number;
  /**
   * Applies the next command. Every command comes once, in log order; after a restart those that the last snapshot
   * does not hold come again.
   * @returns the outcome, for whoever appended the command: at most `outcomeBytesMax`. What the program refuses is an outcome
   * too: an exception is a bug, and stops the node at this entry.
   */
  apply(command: Command): Uint8Array;
  /**
   * Asked by the leader before a command enters the log, for commands that `apply` or `snapshot` could not handle. It looks at
   * the bytes only. @returns why the append is refused; undefined to accept it.
   */
  whyNotAppendable?(body: Uint8Array): string | undefined;
  /**
   * The state as it is now, in chunks of at most `snapshotChunkBytesMax`. Commands are applied between two chunks, and
   * must not show in those that are still to come (`SnapshotMap` does that).
   */
  snapshot(): Iterator<Uint8Array>;
  /**
   * Replaces the state by that of a snapshot.
   * @param chunks those that `snapshot` gave, whole and in order.
   */
  restore(chunks: Iterable<Uint8Array>): void;
  /**
   * For a program that its node serves to clients itself. Told, in a turn of its own, when this node has another role or follows
   * another leader. The state must not follow from it.
   */
  roleChanged?(): void;
}

export const snapshotChunkBytesMax: number = 256 * 1_024;

/** The outcome of a command that has none. */
export const noOutcome: Uint8Array = new Uint8Array(0);
