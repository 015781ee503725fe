import type { Entry, LogEnd } from "../base/entry.ts";
import type { Done } from "../base/task.ts";
import type { Mending } from "./mend.ts";
import type { Unread } from "./patient-read.ts";

/** A request to remove the entries from `from` on. */
export interface Cutting {
  readonly from: number;
  /** The log end before `from`, needed if it cannot be read from disk. */
  readonly before: LogEnd | undefined;
  readonly unread: Unread | undefined;
}

/** An operation queued for the log's writer. */
export type Writing =
  | { readonly kind: "append"; readonly entries: Entry[] }
  | (Cutting & { readonly kind: "truncate" })
  /** Becomes stale if a truncation at or before `last` is already queued or is requested later. */
  | (Mending & { readonly kind: "mend"; readonly last: number; readonly done: Done<boolean>; stale: boolean })
  /** Entries up to `index` are no longer needed. */
  | { readonly kind: "trim"; readonly index: number }
  | { readonly kind: "replace"; readonly end: LogEnd }
  /** Releases reserved space on a full disk. `done` receives false if there is none left to release. */
  | { readonly kind: "lend"; readonly done: Done<boolean> }
  | { readonly kind: "mark" };

export type Operation = Writing | { readonly kind: "close"; readonly done: () => void };
