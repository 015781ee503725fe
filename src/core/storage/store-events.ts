import type { Entry, LogEnd } from "../base/entry.ts";
import type { DiskFault } from "../io/disk.ts";
import type { Damage } from "./damage.ts";
import type { ProgressTold } from "./read-progress.ts";
import type { Replayer } from "./replay.ts";

/** The store's callbacks. Each runs in a separate turn, never synchronously from a call into the store. */
export interface StoreEvents {
  /** The current log is durable up to `index`. */
  synced(index: number): void;
  /** Once for each `saveMeta`, in order. */
  saved(): void;
  /** A write or sync failed, and nothing more will be acknowledged. Called once. */
  failed(error: DiskFault, operation: string): void;
  /** The result of `space()` changed because of the disk. */
  spaceChanged?(): void;
  /** Segments were removed: the entries up to and including `before` are no longer on disk. */
  trimmed?(before: LogEnd): void;
  /**
   * During recovery, before replay: receives the chunks of the latest snapshot. Throws LogError damaged if
   * they are corrupt.
   */
  readonly restore?: (chunks: readonly Uint8Array[]) => void;
  /**
   * During recovery: receives each entry known to be committed, in order. Returning false stops the replay.
   */
  readonly replay?: Replayer;
  /** During recovery: receives the bytes read so far and the total. */
  readonly progress?: ProgressTold;
  /**
   * During recovery: receives each configuration entry in order, committed or not, even from a log that a
   * snapshot replaces.
   */
  readonly configured?: (entry: Entry) => void;
  /** An unreadable record was found, and `corruptIndexes()` has grown. */
  damaged?(damage: Damage): void;
}
