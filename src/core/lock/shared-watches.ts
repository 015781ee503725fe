import type { Done } from "../base/task.ts";
import { isMetadataFault, type Metadata } from "../io/metadata.ts";
import type { RequestWindow } from "./request-window.ts";

/** `removed` is a deletion by this client, whose response has just arrived. After `other`, the znode may still exist. */
export type Change = "removed" | "deleted" | "other";

/**
 * Waits for znodes to change. A watch cannot be removed, so waiters share one: otherwise a client that keeps trying a
 * lock with a timeout would accumulate watches on its holder.
 */
export class SharedWatches {
  private readonly metadata: Metadata;
  private readonly window: RequestWindow;
  /** The paths whose watch is set or being set, and this client's own znodes. */
  private readonly waiting = new Map<string, Set<Done<Change>>>();

  constructor(metadata: Metadata, window: RequestWindow) {
    this.metadata = metadata;
    this.window = window;
  }

  /**
   * Calls `done` once the znode has changed, or does not exist.
   * @returns a function that ends the wait.
   */
  onChange(path: string, done: Done<Change>): () => void {
    const waiters = this.waiting.get(path) ?? this.watch(path);
    waiters.add(done);
    return () => void waiters.delete(done);
  }

  /** This client has created the znode. It needs no watch, because its contender will call `report`. */
  own(path: string): void {
    this.waiting.getOrInsert(path, new Set());
  }

  /** Ends the waits for a znode. */
  report(path: string, change: Change, error?: Error): void {
    const waiters = this.waiting.get(path) ?? [];
    this.waiting.delete(path);
    for (const done of waiters) done(error, change);
  }

  private watch(path: string): Set<Done<Change>> {
    const waiters = new Set<Done<Change>>();
    const fire = (change: Change, error?: Error): void => {
      if (this.waiting.get(path) === waiters) this.report(path, change, error);
    };
    this.waiting.set(path, waiters);
    // Unlike `exists`, this leaves no watch on a znode that is gone.
    this.window.send(
      path,
      (sent) => this.metadata.get(path, sent, ({ type }) => fire(type === "deleted" ? type : "other")),
      (error) => {
        if (isMetadataFault(error, "no-node")) fire("deleted");
        else if (error !== undefined) fire("other", error);
      },
    );
    return waiters;
  }
}
