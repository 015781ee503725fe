import type { Entry, LogEnd } from "../base/entry.ts";
import type { Done } from "../base/task.ts";
import type { DiskFault } from "../io/disk.ts";
import type { CorruptIndexes } from "./corruption.ts";
import type { ProgressListener } from "./recovery/read-progress.ts";
import type { Replayer } from "./recovery/replay.ts";
import type { RepairRequest } from "./repair.ts";
import type { ReadErrorHandler } from "./retrying-read.ts";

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
  /** During recovery, once the directory's identity is checked. @param seed is derived from the directory id. */
  readonly identified?: ((seed: number, done: () => void) => void) | undefined;
  /**
   * During recovery, before replay: starts restoring a snapshot. If a step throws LogError damaged, that
   * restore is abandoned and an older snapshot is tried.
   */
  readonly restorer?: () => { add(chunk: Uint8Array): void; install(): void };
  /**
   * During recovery: receives each entry known to be committed, in order. Returning false stops the replay.
   */
  readonly replay?: Replayer;
  /** During recovery: receives the bytes read so far and the total. */
  readonly progress?: ProgressListener;
  /**
   * During recovery: receives each configuration entry in order, committed or not, even from a log that a
   * snapshot replaces.
   */
  readonly configured?: (entry: Entry) => void;
  /** An unreadable record was found, and `corruptIndexes()` has grown. */
  corruptionFound?(indexes: CorruptIndexes): void;
}

/** A request to remove the entries from `from` on. */
export interface TruncateRequest {
  readonly from: number;
  /** The log end before `from`, needed if it cannot be read from disk. */
  readonly before: LogEnd | undefined;
  readonly onReadError: ReadErrorHandler | undefined;
}

/** An operation queued for the log's writer. */
export type WriteOperation =
  | { readonly kind: "append"; readonly entries: Entry[] }
  | (TruncateRequest & { readonly kind: "truncate" })
  /** Becomes stale if a truncation at or before `last` is already queued or is requested later. */
  | (RepairRequest & {
      readonly kind: "mend";
      readonly last: number;
      readonly done: Done<boolean>;
      stale: boolean;
    })
  /** Entries up to `index` are no longer needed. */
  | { readonly kind: "trim"; readonly index: number }
  | { readonly kind: "replace"; readonly end: LogEnd }
  /** Releases reserved space on a full disk. `done` receives false if there is none left to release. */
  | { readonly kind: "lend"; readonly done: Done<boolean> }
  | { readonly kind: "mark" };

export type Operation = WriteOperation | { readonly kind: "close"; readonly done: () => void };
